// The load generator for etcd's API, which uses etcd's own client for Go. In a closed loop, each
// client always has its requests in flight. With a rate, requests are due at fixed times, and their
// latency counts from then, even if no client is free. The output is one JSON document. It includes
// the processor time of the processes whose ids are the arguments.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"log"
	"math/rand"
	"os"
	"runtime"
	"sort"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"go.etcd.io/etcd/clientv3"
)

// At most so many requests wait for a free client.
const waitingMax = 1 << 20

var (
	endpoints = flag.String("endpoints", "127.0.0.1:2379", "client addresses, comma separated")
	pins      = flag.Bool("pin", false, "give each client only one of the addresses")
	clients   = flag.Int("c", 64, "clients, each with its own connections")
	inFlight  = flag.Int("P", 1, "requests in flight of each client")
	seconds   = flag.Float64("z", 3, "seconds to measure")
	warmup    = flag.Float64("warmup", 0, "seconds of load before the measurement")
	rate      = flag.Float64("rate", 0, "requests a second; 0: a closed loop")
	operation = flag.String("op", "put", "put, get, txn, page, lock, watch, fill or history")
	size      = flag.Int("d", 256, "bytes of a value")
	keys      = flag.Int("r", 1000, "number of keys")
	puts      = flag.Int("puts", 2, "keys that a txn puts")

	background = context.Background()
)

type result struct {
	latencies []time.Duration
	errors    int
}

type schedule struct {
	start, end time.Time
	// When requests are due; nil in a closed loop.
	due chan time.Time
}

// Returns the value, or ends the program with the error.
func got[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	flag.Parse()
	connected := connect(strings.Split(*endpoints, ","))
	switch *operation {
	case "history":
		measureHistory(connected[0])
	case "fill":
		fill(connected)
	default:
		measure(workers(connected))
	}
}

func connect(addresses []string) (connected []*clientv3.Client) {
	for number := 0; number < *clients; number++ {
		config := clientv3.Config{Endpoints: addresses, DialTimeout: 5 * time.Second}
		if *pins {
			config.Endpoints = []string{addresses[number%len(addresses)]}
		}
		client := got(clientv3.New(config))
		// This opens the connection before the clock starts.
		got(client.Get(background, key(0)))
		connected = append(connected, client)
	}
	return connected
}

// Starts so many goroutines. The caller waits for the group.
func inParallel(count int, work func(number int)) *sync.WaitGroup {
	group := new(sync.WaitGroup)
	group.Add(count)
	for number := 0; number < count; number++ {
		go func(number int) {
			defer group.Done()
			work(number)
		}(number)
	}
	return group
}

func measure(all []worker) {
	begin := time.Now()
	plan := schedule{start: begin.Add(time.Duration(*warmup * float64(time.Second)))}
	plan.end = plan.start.Add(time.Duration(*seconds * float64(time.Second)))
	if *rate > 0 {
		plan.due = make(chan time.Time, waitingMax)
		go plan.dispatch(begin)
	}
	results := make([]result, len(all))
	group := inParallel(len(all), func(number int) {
		results[number] = plan.run(all[number], rand.New(rand.NewSource(int64(number+1))))
	})
	time.Sleep(time.Until(plan.start))
	before := processorMicroseconds()
	group.Wait()
	report(results, time.Since(plan.start).Seconds(), processorMicroseconds()-before)
}

// Tells when requests are due. It sleeps by a system call, since Go's own timers may be a
// millisecond late, which would count as latency.
func (plan *schedule) dispatch(begin time.Time) {
	runtime.LockOSThread()
	defer close(plan.due)
	for number := 0; ; number++ {
		moment := begin.Add(time.Duration(float64(number) / *rate * float64(time.Second)))
		if !moment.Before(plan.end) {
			return
		}
		if rest := time.Until(moment); rest > 0 {
			pause := syscall.NsecToTimespec(int64(rest))
			syscall.Nanosleep(&pause, nil)
		}
		plan.due <- moment
	}
}

// Returns when the next request is due, or false if there is none.
func (plan *schedule) next() (time.Time, bool) {
	if plan.due != nil {
		moment, isThere := <-plan.due
		return moment, isThere
	}
	now := time.Now()
	return now, now.Before(plan.end)
}

func (plan *schedule) run(work worker, random *rand.Rand) (mine result) {
	for due, isThere := plan.next(); isThere; due, isThere = plan.next() {
		err := work(random)
		if due.Before(plan.start) {
			continue
		} else if err == nil {
			mine.latencies = append(mine.latencies, time.Since(due))
		} else if mine.errors++; mine.errors == 1 {
			log.Print(err)
		}
	}
	return mine
}

// /proc counts in hundredths of a second.
func processorMicroseconds() float64 {
	ticks := 0
	for _, process := range flag.Args() {
		_, rest, _ := strings.Cut(string(got(os.ReadFile("/proc/"+process+"/stat"))), ") ")
		for _, field := range strings.Fields(rest)[11:13] {
			ticks += got(strconv.Atoi(field))
		}
	}
	return float64(ticks) * 1e4
}

func report(results []result, elapsed, processor float64) {
	var all []time.Duration
	errors := 0
	for _, one := range results {
		all = append(all, one.latencies...)
		errors += one.errors
	}
	if len(all) == 0 {
		log.Fatalf("no request succeeded, and %d failed", errors)
	}
	sort.Slice(all, func(i, j int) bool { return all[i] < all[j] })
	at := func(quantile float64) float64 {
		return float64(all[int(quantile*float64(len(all)-1))]) / float64(time.Millisecond)
	}
	got(0, json.NewEncoder(os.Stdout).Encode(map[string]any{
		"operations":            len(all),
		"operationsPerSecond":   float64(len(all)) / elapsed,
		"seconds":               elapsed,
		"errors":                errors,
		"processorMicroseconds": processor / float64(len(all)),
		"latencyMs": map[string]float64{
			"p50": at(0.5), "p90": at(0.9), "p99": at(0.99), "p999": at(0.999), "max": at(1),
		},
	}))
}

// Drives a running etcd with its own official client, so that bench/run peers can set its figures
// beside those of others: independent clients, each with its own connection, over the same keys and
// value sizes. In a closed loop each keeps its requests in flight all the time; with a rate, requests
// are due at their times whether a client is free or not, and their latency counts from then. Prints
// one JSON document.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand"
	"os"
	"runtime"
	"sort"
	"strings"
	"sync"
	"syscall"
	"time"

	"go.etcd.io/etcd/clientv3"
)

// More requests than that never wait for a free client.
const waitingMax = 1 << 20

type result struct {
	latencies []time.Duration
	errors    int
}

// What all clients do.
type load struct {
	operation  string
	keys       int
	puts       int
	value      string
	start, end time.Time
	// When requests are due; nil in a closed loop.
	due chan time.Time
}

func fail(err error) {
	fmt.Fprintln(os.Stderr, "etcd-bench:", err)
	os.Exit(1)
}

func main() {
	endpoints := flag.String("endpoints", "127.0.0.1:2379", "client addresses, comma separated")
	clients := flag.Int("c", 64, "clients")
	inFlight := flag.Int("P", 1, "requests in flight of each client")
	seconds := flag.Float64("z", 3, "seconds")
	warmup := flag.Float64("warmup", 0, "seconds of load before measuring")
	size := flag.Int("d", 256, "bytes of a value")
	keys := flag.Int("r", 1000, "number of keys")
	rate := flag.Float64("rate", 0, "requests a second; 0: a closed loop")
	operation := flag.String("op", "put", "put, get (linearizable), txn, or fill: puts each key once")
	puts := flag.Int("puts", 2, "keys that a txn puts")
	seed := flag.Int64("seed", 1, "seed of the key choice")
	flag.Parse()
	if *operation != "put" && *operation != "get" && *operation != "txn" && *operation != "fill" {
		fail(fmt.Errorf("-op is put, get, txn or fill, not %q", *operation))
	}
	connected := connect(strings.Split(*endpoints, ","), *clients)
	begin := time.Now()
	work := load{operation: *operation, keys: *keys, puts: *puts, value: strings.Repeat("x", *size)}
	work.start = begin.Add(time.Duration(*warmup * float64(time.Second)))
	work.end = work.start.Add(time.Duration(*seconds * float64(time.Second)))
	if *rate > 0 {
		work.due = make(chan time.Time, waitingMax)
		go dispatch(work.due, begin, work.end, *rate)
	}
	results := make([]result, *clients**inFlight)
	var group sync.WaitGroup
	for number := range results {
		group.Add(1)
		go func(number int) {
			defer group.Done()
			client := connected[number%len(connected)]
			if work.operation == "fill" {
				results[number] = work.fill(client, number, len(results))
			} else {
				results[number] = work.run(client, rand.New(rand.NewSource(*seed+int64(number))))
			}
		}(number)
	}
	group.Wait()
	report(results, time.Since(work.start).Seconds())
}

func connect(addresses []string, count int) []*clientv3.Client {
	connected := make([]*clientv3.Client, count)
	for number := range connected {
		client, err := clientv3.New(clientv3.Config{Endpoints: addresses, DialTimeout: 5 * time.Second})
		if err != nil {
			fail(err)
		}
		connected[number] = client
		// Opens the connection before the clock starts.
		if _, err := client.Get(context.Background(), "bench:0"); err != nil {
			fail(err)
		}
	}
	return connected
}

// Tells when requests are due. It sleeps by a system call, since Go's own timers may be a millisecond
// late, which would count as latency.
func dispatch(due chan<- time.Time, begin, end time.Time, rate float64) {
	runtime.LockOSThread()
	defer close(due)
	for number := 0; ; number++ {
		moment := begin.Add(time.Duration(float64(number) / rate * float64(time.Second)))
		if !moment.Before(end) {
			return
		}
		if rest := time.Until(moment); rest > 0 {
			pause := syscall.NsecToTimespec(int64(rest))
			syscall.Nanosleep(&pause, nil)
		}
		due <- moment
	}
}

// When the next request is due; false if there is none any more.
func (work *load) next() (time.Time, bool) {
	if work.due != nil {
		moment, isThere := <-work.due
		return moment, isThere
	}
	now := time.Now()
	return now, now.Before(work.end)
}

func (work *load) run(client *clientv3.Client, random *rand.Rand) result {
	var mine result
	for {
		due, isThere := work.next()
		if !isThere {
			return mine
		}
		number := random.Intn(work.keys)
		key := fmt.Sprintf("bench:%d", number)
		var err error
		switch work.operation {
		case "put":
			_, err = client.Put(context.Background(), key, work.value)
		case "txn":
			_, err = client.Txn(context.Background()).Then(work.putsFrom(number)...).Commit()
		default:
			_, err = client.Get(context.Background(), key)
		}
		if due.Before(work.start) {
			// Warming up.
		} else if err != nil {
			mine.errors++
		} else {
			mine.latencies = append(mine.latencies, time.Since(due))
		}
	}
}

// The puts of a transaction. Their keys are evenly spaced, because etcd refuses to put one key twice.
func (work *load) putsFrom(first int) []clientv3.Op {
	puts := make([]clientv3.Op, work.puts)
	for place := range puts {
		number := (first + place*work.keys/work.puts) % work.keys
		puts[place] = clientv3.OpPut(fmt.Sprintf("bench:%d", number), work.value)
	}
	return puts
}

// Puts every key whose turn it is, of so many that share them.
func (work *load) fill(client *clientv3.Client, first, step int) result {
	var mine result
	for key := first; key < work.keys; key += step {
		begin := time.Now()
		if _, err := client.Put(context.Background(), fmt.Sprintf("bench:%d", key), work.value); err != nil {
			fail(err)
		}
		mine.latencies = append(mine.latencies, time.Since(begin))
	}
	return mine
}

func report(results []result, elapsed float64) {
	var all []time.Duration
	errors := 0
	for _, one := range results {
		all = append(all, one.latencies...)
		errors += one.errors
	}
	if len(all) == 0 {
		fail(fmt.Errorf("no request succeeded, %d failed", errors))
	}
	sort.Slice(all, func(i, j int) bool { return all[i] < all[j] })
	at := func(quantile float64) float64 {
		return float64(all[int(quantile*float64(len(all)-1))]) / float64(time.Millisecond)
	}
	json.NewEncoder(os.Stdout).Encode(map[string]interface{}{
		"operations":          len(all),
		"operationsPerSecond": float64(len(all)) / elapsed,
		"seconds":             elapsed,
		"errors":              errors,
		"latencyMs": map[string]float64{
			"p50": at(0.5), "p90": at(0.9), "p99": at(0.99), "p999": at(0.999), "max": at(1),
		},
	})
}

// Runs one load against etcd's API with its client for Go, and prints one JSON document. The
// processor time is that of the given processes.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"math/rand"
	"os"
	"sort"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
)

const connections, clients, keys, watchers = 8, 64, 1000, 1000

var background = context.Background()

func got[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// In microseconds; /proc counts in hundredths of a second.
func processorTime(processes []string) float64 {
	ticks := 0
	for _, process := range processes {
		_, rest, _ := strings.Cut(string(got(os.ReadFile("/proc/"+process+"/stat"))), ") ")
		for _, field := range strings.Fields(rest)[11:13] {
			ticks += got(strconv.Atoi(field))
		}
	}
	return float64(ticks) * 1e4
}

// What each client does again and again.
func operations(load string, links []*clientv3.Client) (all []func()) {
	value := strings.Repeat("v", 256)
	key := func(number int) string { return fmt.Sprintf("/keys/%04d", number) }
	if load == "watch" {
		var streams []clientv3.WatchChan
		for number := 0; number < watchers; number++ {
			streams = append(streams, links[number%connections].Watch(background, "/news"))
		}
		return []func(){func() {
			got(links[0].Put(background, "/news", value))
			for _, stream := range streams {
				if len((<-stream).Events) != 1 {
					log.Fatal("a watcher has not got its event")
				}
			}
		}}
	}
	for number := 0; number < clients; number++ {
		link := links[number%connections]
		switch load {
		case "put":
			all = append(all, func() { got(link.Put(background, key(rand.Intn(keys)), value)) })
		case "get":
			all = append(all, func() { got(link.Get(background, key(rand.Intn(keys)))) })
		case "page":
			all = append(all, func() {
				page := got(link.Get(background, key(rand.Intn(keys-100)),
					clientv3.WithRange(key(keys)), clientv3.WithLimit(100)))
				if len(page.Kvs) != 100 {
					log.Fatal("a page is short: the load put comes first")
				}
			})
		case "lock":
			session := got(concurrency.NewSession(link))
			mutex := concurrency.NewMutex(session, fmt.Sprintf("/locks/%d", number))
			all = append(all, func() { got(0, mutex.Lock(background)); got(0, mutex.Unlock(background)) })
		default:
			log.Fatalf("there is no load %s", load)
		}
	}
	return all
}

// Returns the latencies in milliseconds, in ascending order.
func run(all []func(), length time.Duration) (latencies []float64) {
	var group sync.WaitGroup
	own, end := make([][]float64, len(all)), time.Now().Add(length)
	for number := range all {
		group.Add(1)
		go func(number int) {
			defer group.Done()
			for start := time.Now(); start.Before(end); start = time.Now() {
				all[number]()
				own[number] = append(own[number], time.Since(start).Seconds()*1e3)
			}
		}(number)
	}
	group.Wait()
	for _, some := range own {
		latencies = append(latencies, some...)
	}
	sort.Float64s(latencies)
	return latencies
}

func main() {
	endpoints := flag.String("endpoints", "", "addresses, comma separated; each connection has one")
	load := flag.String("load", "put", "put, get, page, lock or watch")
	length := flag.Duration("time", 3*time.Second, "how long to measure")
	flag.Parse()
	var links []*clientv3.Client
	for addresses := strings.Split(*endpoints, ","); len(links) < connections; {
		address := addresses[len(links)%len(addresses)]
		links = append(links, got(clientv3.New(clientv3.Config{Endpoints: []string{address}})))
	}
	all := operations(*load, links)
	run(all, *length/4)
	before, start := processorTime(flag.Args()), time.Now()
	latencies := run(all, *length)
	count := float64(len(latencies))
	got(0, json.NewEncoder(os.Stdout).Encode(map[string]float64{
		"rate": count / time.Since(start).Seconds(), "p99": latencies[len(latencies)*99/100],
		"processor": (processorTime(flag.Args()) - before) / count,
	}))
}

package main

import (
	"errors"
	"fmt"
	"log"
	"math/rand"
	"strconv"
	"strings"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
)

const pageKeys, watchers = 100, 1000

// Carries out one operation of a load.
type worker func(random *rand.Rand) error

// All keys have the same length, so that their order is that of their numbers.
func key(number int) string {
	return fmt.Sprintf("bench:%0*d", len(strconv.Itoa(*keys-1)), number)
}

func errorOf[T any](_ T, err error) error { return err }

// Returns one worker for each request in flight.
func workers(connected []*clientv3.Client) (all []worker) {
	value := strings.Repeat("x", *size)
	if *operation == "watch" {
		return []worker{broadcast(connected, value)}
	}
	for number := 0; number < len(connected)**inFlight; number++ {
		all = append(all, newWorker(connected[number%len(connected)], number, value))
	}
	return all
}

func newWorker(client *clientv3.Client, number int, value string) worker {
	switch *operation {
	case "put":
		return func(random *rand.Rand) error {
			return errorOf(client.Put(background, key(random.Intn(*keys)), value))
		}
	case "get":
		return func(random *rand.Rand) error {
			return errorOf(client.Get(background, key(random.Intn(*keys))))
		}
	case "txn":
		return func(random *rand.Rand) error {
			// The keys are evenly spaced, because etcd refuses to put one key twice.
			first, all := random.Intn(*keys), make([]clientv3.Op, *puts)
			for place := range all {
				all[place] = clientv3.OpPut(key((first + place**keys / *puts)%*keys), value)
			}
			return errorOf(client.Txn(background).Then(all...).Commit())
		}
	case "page":
		return func(random *rand.Rand) error {
			page, err := client.Get(background, key(random.Intn(*keys-pageKeys)),
				clientv3.WithRange("bench;"), clientv3.WithLimit(pageKeys))
			if err == nil && len(page.Kvs) != pageKeys {
				return errors.New("a page is short; fill the keys first")
			}
			return err
		}
	case "lock":
		mutex := concurrency.NewMutex(got(concurrency.NewSession(client)), fmt.Sprint("/locks/", number))
		return func(*rand.Rand) error {
			if err := mutex.Lock(background); err != nil {
				return err
			}
			return mutex.Unlock(background)
		}
	}
	log.Fatalf("there is no operation %s", *operation)
	return nil
}

// Puts one key, and waits until all its watchers have the event.
func broadcast(connected []*clientv3.Client, value string) worker {
	var streams []clientv3.WatchChan
	for number := 0; number < watchers; number++ {
		streams = append(streams, connected[number%len(connected)].Watch(background, "/news"))
	}
	return func(*rand.Rand) error {
		got(connected[0].Put(background, "/news", value))
		for _, stream := range streams {
			if len((<-stream).Events) != 1 {
				log.Fatal("a watcher has not got its event")
			}
		}
		return nil
	}
}

// Puts each key once.
func fill(connected []*clientv3.Client) {
	count, value := len(connected)**inFlight, strings.Repeat("x", *size)
	inParallel(count, func(first int) {
		for number := first; number < *keys; number += count {
			got(connected[first%len(connected)].Put(background, key(number), value))
		}
	}).Wait()
}

// Uses the recipes of etcd's library for Go, and fails if one is not kept.
//
//	recipes ADDRESS all               each recipe once
//	recipes ADDRESS lock NAME N FILE  takes a mutex N times, and notes that in the file
//	recipes ADDRESS services FILE     the same by the services Lock and Election, until FILE.end exists
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"sync"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
	recipe "go.etcd.io/etcd/contrib/recipes"
	"go.etcd.io/etcd/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/etcdserver/api/v3lock/v3lockpb"
)

var client *clientv3.Client
var background = context.Background()

func ok(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func got[T any](value T, err error) T {
	ok(err)
	return value
}

func expect[T comparable](what string, found, wanted T) {
	if found != wanted {
		log.Panicf("%s: %v, not %v", what, found, wanted)
	}
}

func parallel(count int, body func(number int, session *concurrency.Session)) {
	var group sync.WaitGroup
	group.Add(count)
	for number := 0; number < count; number++ {
		go func(number int) {
			defer group.Done()
			session := got(concurrency.NewSession(client))
			defer session.Close()
			body(number, session)
		}(number)
	}
	group.Wait()
}

func read(key string) int {
	keys := got(client.Get(background, key)).Kvs
	if len(keys) == 0 {
		return 0
	}
	return got(strconv.Atoi(string(keys[0].Value)))
}

// Only a mutex, a leader or a transaction keeps increments from being lost, and only writes that are
// applied once keep the versions equal to them.
func count(prefix string) {
	increment := func(key string) { got(client.Put(background, key, strconv.Itoa(read(key)+1))) }
	parallel(4, func(number int, session *concurrency.Session) {
		mutex := concurrency.NewMutex(session, prefix+"mutex")
		election := concurrency.NewElection(session, prefix+"election")
		for turn := 0; turn < 10; turn++ {
			ok(mutex.Lock(background))
			increment(prefix + "locked")
			ok(mutex.Unlock(background))
			ok(election.Campaign(background, strconv.Itoa(number)))
			increment(prefix + "led")
			ok(election.Resign(background))
			got(concurrency.NewSTM(client, func(memory concurrency.STM) error {
				old, _ := strconv.Atoi(memory.Get(prefix + "swapped"))
				memory.Put(prefix+"swapped", strconv.Itoa(old+1))
				return nil
			}))
		}
	})
	for _, name := range []string{"locked", "led", "swapped"} {
		expect(name, read(prefix+name), 40)
		expect("its version", got(client.Get(background, prefix+name)).Kvs[0].Version, 40)
	}
}

func queue(prefix string) {
	parallel(2, func(number int, _ *concurrency.Session) {
		items := recipe.NewQueue(client, prefix+"queue")
		for item := 0; item < 20; item++ {
			if number == 0 {
				ok(items.Enqueue(strconv.Itoa(item)))
			} else {
				expect("the next item", got(items.Dequeue()), strconv.Itoa(item))
			}
		}
	})
}

func lock(name string, times int, path string) {
	file := got(os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644))
	parallel(1, func(_ int, session *concurrency.Session) {
		mutex := concurrency.NewMutex(session, name)
		for turn := 0; turn < times; turn++ {
			ok(mutex.Lock(background))
			token := got(client.Get(background, mutex.Key())).Kvs[0].CreateRevision
			got(fmt.Fprintln(file, "go", token))
			time.Sleep(20 * time.Millisecond)
			got(fmt.Fprintln(file, "go", token))
			ok(mutex.Unlock(background))
		}
	})
}

// Repeats a call until it succeeds, as it may fail while there is no leader.
func insist[T any](call func() (T, error)) T {
	for attempt := 0; ; attempt++ {
		if value, err := call(); err == nil || attempt == 20 {
			return got(value, err)
		}
	}
}

func services(path string) {
	file := got(os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644))
	locks := v3lockpb.NewLockClient(client.ActiveConnection())
	elections := v3electionpb.NewElectionClient(client.ActiveConnection())
	name, lease := []byte("job"), int64(got(client.Grant(background, 600)).ID)
	hold := func(how string, revision int64) {
		got(fmt.Fprintln(file, how, revision))
		time.Sleep(10 * time.Millisecond)
		got(fmt.Fprintln(file, how, revision))
	}
	for _, err := os.Stat(path + ".end"); err != nil; _, err = os.Stat(path + ".end") {
		held := insist(func() (*v3lockpb.LockResponse, error) {
			return locks.Lock(background, &v3lockpb.LockRequest{Name: name, Lease: lease})
		})
		hold("go-lock", held.Header.Revision)
		insist(func() (any, error) { return locks.Unlock(background, &v3lockpb.UnlockRequest{Key: held.Key}) })
		won := insist(func() (*v3electionpb.CampaignResponse, error) {
			return elections.Campaign(background, &v3electionpb.CampaignRequest{Name: name, Lease: lease})
		})
		hold("go-election", won.Leader.Rev)
		insist(func() (any, error) {
			return elections.Proclaim(background, &v3electionpb.ProclaimRequest{Leader: won.Leader, Value: name})
		})
		expect("the leader", insist(func() (string, error) {
			once, cancel := context.WithCancel(background)
			defer cancel()
			stream := got(elections.Observe(once, &v3electionpb.LeaderRequest{Name: name}))
			seen, err := stream.Recv()
			if err != nil {
				return "", err
			}
			return string(seen.Kv.Key) + string(seen.Kv.Value), nil
		}), string(won.Leader.Key)+"job")
		insist(func() (any, error) { return elections.Resign(background, &v3electionpb.ResignRequest{Leader: won.Leader}) })
	}
}

func main() {
	client = got(clientv3.New(clientv3.Config{Endpoints: os.Args[1:2]}))
	if os.Args[2] == "lock" {
		lock(os.Args[3], got(strconv.Atoi(os.Args[4])), os.Args[5])
		return
	}
	if os.Args[2] == "services" {
		services(os.Args[3])
		return
	}
	prefix := fmt.Sprintf("/%d/", os.Getpid())
	count(prefix)
	queue(prefix)
	got(client.Delete(background, prefix, clientv3.WithPrefix()))
}

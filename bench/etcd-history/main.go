// Reads the history at an address of etcd's API, and prints the median milliseconds of each case.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"sort"
	"time"

	"go.etcd.io/etcd/clientv3"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
)

var client *clientv3.Client
var background = context.Background()

func got[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// Makes so many changes of so many keys, and returns the last revision.
func change(format string, changes, keys int) (revision int64) {
	var puts []clientv3.Op
	for number := 0; number < changes; number++ {
		puts = append(puts, clientv3.OpPut(fmt.Sprintf(format, number%keys), "sixteen letters."))
		if len(puts) == 100 || len(puts) == keys {
			revision, puts = got(client.Txn(background).Then(puts...).Commit()).Header.Revision, nil
		}
	}
	return revision
}

func measure(title string, rounds int64, work func(round int64)) {
	var times []float64
	for round := int64(0); round < rounds; round++ {
		start := time.Now()
		work(round)
		times = append(times, time.Since(start).Seconds()*1e3)
	}
	sort.Float64s(times)
	fmt.Printf("%s\t%f\n", title, times[rounds/2])
}

// Returns where the next page begins.
func read(start, end string, count, revision int64) string {
	keys := got(client.Get(background, start, clientv3.WithRange(end), clientv3.WithLimit(count),
		clientv3.WithRev(revision))).Kvs
	if int64(len(keys)) != count || revision > 0 && keys[0].ModRevision > revision {
		log.Fatalf("the keys from %s on are wrong", start)
	}
	return string(keys[count-1].Key) + "\x00"
}

// Each round has another revision, so that nothing is remembered from the one before.
func ranges() {
	change("quiet/%d", 10, 10)
	change("many/%d", 100_000, 100_000)
	old := change("hot/%d", 10, 10)
	change("hot/%d", 100_000, 10)
	change("many/%d", 100_000, 100_000)
	measure("10 unchanged keys", 201, func(round int64) { read("quiet/", "quiet0", 10, old+round) })
	measure("10 keys with 10,000 changes each", 201, func(round int64) { read("hot/", "hot0", 10, old+round) })
	measure("the first 10 of 100,000 changed keys", 21, func(round int64) { read("many/", "many0", 10, old+round) })
	next := "many/"
	measure("each next page of 500 of them", 200, func(int64) { next = read(next, "many0", 500, old) })
	next = "many/"
	measure("the same at the present revision", 200, func(int64) { next = read(next, "many0", 500, 0) })
}

// Ends when each of 1,000 watchers has its event.
func resume(revision int64, isPrefix bool) {
	own, cancel := context.WithCancel(background)
	defer cancel()
	stream := got(pb.NewWatchClient(client.ActiveConnection()).Watch(own))
	for number := 0; number < 1_000; number++ {
		creation := &pb.WatchCreateRequest{Key: fmt.Appendf(nil, "watched/%d/", number), StartRevision: revision}
		if isPrefix {
			creation.RangeEnd = fmt.Appendf(nil, "watched/%d0", number)
		}
		got(0, stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: creation}}))
	}
	for events := 0; events < 1_000; {
		events += len(got(stream.Recv()).Events)
	}
}

func main() {
	client = got(clientv3.New(clientv3.Config{Endpoints: os.Args[1:]}))
	ranges()
	old := change("watched/%d/", 1_000, 1_000)
	change("busy/%d", 30_000, 1_000)
	change("watched/%d/", 1_000, 1_000)
	measure("1,000 watchers of keys resume", 5, func(int64) { resume(old+1, false) })
	measure("1,000 watchers of prefixes resume", 5, func(int64) { resume(old+1, true) })
}

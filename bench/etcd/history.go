package main

import (
	"context"
	"fmt"
	"log"
	"sort"
	"time"

	"go.etcd.io/etcd/clientv3"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
)

var historyClient *clientv3.Client

// Makes so many changes of so many keys, and returns the last revision.
func change(format string, changes, keys int) (revision int64) {
	var puts []clientv3.Op
	for number := 0; number < changes; number++ {
		puts = append(puts, clientv3.OpPut(fmt.Sprintf(format, number%keys), "sixteen letters."))
		if len(puts) == 100 || len(puts) == keys {
			revision, puts = got(historyClient.Txn(background).Then(puts...).Commit()).Header.Revision, nil
		}
	}
	return revision
}

func printMedian(title string, rounds int64, work func(round int64)) {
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
	keys := got(historyClient.Get(background, start, clientv3.WithRange(end), clientv3.WithLimit(count),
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
	printMedian("10 unchanged keys", 201, func(round int64) { read("quiet/", "quiet0", 10, old+round) })
	printMedian("10 keys with 10,000 changes each", 201, func(round int64) { read("hot/", "hot0", 10, old+round) })
	printMedian("the first 10 of 100,000 changed keys", 21, func(round int64) { read("many/", "many0", 10, old+round) })
	next := "many/"
	printMedian("each next page of 500 of them", 200, func(int64) { next = read(next, "many0", 500, old) })
	next = "many/"
	printMedian("the same at the present revision", 200, func(int64) { next = read(next, "many0", 500, 0) })
}

// Ends when each of 1,000 watchers has its event.
func resume(revision int64, isPrefix bool) {
	own, cancel := context.WithCancel(background)
	defer cancel()
	stream := got(pb.NewWatchClient(historyClient.ActiveConnection()).Watch(own))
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

// Prints a line for each way to read the history, with its median time in milliseconds.
func measureHistory(connected *clientv3.Client) {
	historyClient = connected
	ranges()
	old := change("watched/%d/", 1_000, 1_000)
	change("busy/%d", 30_000, 1_000)
	change("watched/%d/", 1_000, 1_000)
	printMedian("1,000 watchers of keys resume", 5, func(int64) { resume(old+1, false) })
	printMedian("1,000 watchers of prefixes resume", 5, func(int64) { resume(old+1, true) })
}

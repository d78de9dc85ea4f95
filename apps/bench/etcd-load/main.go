// Command etcd-load measures puts and gets with etcd's own client, for the suites of apps/bench.
// It prints the client's version, then answers each line of JSON on standard input with one line,
// so that its connections stay open between slices. A failed call ends the process.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	// The path in a GOPATH build. A module would import api/v3/version.
	"go.etcd.io/etcd/api/version"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	keyCount = 1000
	timeout  = 30 * time.Second
)

// A request asks for one call of Key or, without a key, for a slice of Seconds.
type request struct {
	Call    string
	Key     string
	Clients int
	Seconds float64
}

type loopResult struct {
	Clients   int     `json:"clients"`
	PerSecond float64 `json:"perSecond"`
	P50Ms     float64 `json:"p50Ms"`
	P99Ms     float64 `json:"p99Ms"`
}

type generator struct {
	connections []*clientv3.Client
	value       string
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// call has no deadline, because gRPC would send it along and the server would start a timer for it.
func (g generator) call(name, key string, caller int) {
	client := g.connections[caller%len(g.connections)]
	switch name {
	case "put":
		_, err := client.Put(context.Background(), key, g.value)
		check(err)
	case "get":
		response, err := client.Get(context.Background(), key)
		check(err)
		if len(response.Kvs) != 1 || len(response.Kvs[0].Value) != len(g.value) {
			log.Fatalf("%s must have a value of %d bytes", key, len(g.value))
		}
	default:
		log.Fatalf("call must be put or get, got %q", name)
	}
}

// keyOf uses the keys of src/reads.ts for gets, and those of closedLoop for puts.
func keyOf(r request, caller, count int) string {
	if r.Call == "get" {
		return fmt.Sprintf("bench/read/%d", (count*r.Clients+caller)%keyCount)
	}
	return fmt.Sprintf("bench/%d/%d/%d", r.Clients, caller, count%keyCount)
}

// loop must count as timedLoop in src/durable-puts/load.ts does: the slice begins after a quarter
// of its length, and a call at either edge counts by its share of time inside.
func (g generator) loop(r request) loopResult {
	var (
		callers   sync.WaitGroup
		mutex     sync.Mutex
		latencies []float64
		completed float64
	)
	began, start, end := time.Now(), r.Seconds*0.25, r.Seconds*1.25
	for caller := 0; caller < r.Clients; caller++ {
		callers.Add(1)
		go func(caller int) {
			defer callers.Done()
			for count, before := 0, 0.0; before < end; count++ {
				g.call(r.Call, keyOf(r, caller, count), caller)
				after := time.Since(began).Seconds()
				if after > start {
					mutex.Lock()
					latencies = append(latencies, (after-before)*1000)
					completed += (min(after, end) - max(before, start)) / (after - before)
					mutex.Unlock()
				}
				before = after
			}
		}(caller)
	}
	callers.Wait()
	count := len(latencies)
	if count == 0 {
		return loopResult{Clients: r.Clients}
	}
	slices.Sort(latencies)
	return loopResult{r.Clients, completed / r.Seconds, latencies[count/2], latencies[count*99/100]}
}

// respond returns the result of a slice, or the milliseconds of a single call.
func (g generator) respond(r request) any {
	limit := timeout + time.Duration(r.Seconds*1.25*float64(time.Second))
	defer time.AfterFunc(limit, func() { log.Fatalf("etcd has not responded for %v", timeout) }).Stop()
	if r.Key == "" {
		return g.loop(r)
	}
	began := time.Now()
	g.call(r.Call, r.Key, 0)
	return time.Since(began).Seconds() * 1000
}

func main() {
	endpoint := flag.String("endpoint", "", "client URL of the leader")
	connections := flag.Int("connections", 1, "number of clients that the callers share")
	valueBytes := flag.Int("value-bytes", 256, "size of each value")
	flag.Parse()
	if *endpoint == "" || *connections < 1 || *valueBytes < 0 {
		flag.Usage()
		os.Exit(2)
	}
	g := generator{value: strings.Repeat("a", *valueBytes)}
	for len(g.connections) < *connections {
		client, err := clientv3.New(clientv3.Config{Endpoints: []string{*endpoint}})
		check(err)
		g.connections = append(g.connections, client)
	}
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	check(output.Encode(version.Version))
	for {
		var r request
		err := input.Decode(&r)
		if err == io.EOF {
			return
		}
		check(err)
		check(output.Encode(g.respond(r)))
	}
}

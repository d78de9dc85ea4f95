// Command etcd-raft is the peer of src/consensus-step.ts: three nodes of etcd's Raft library in one
// process, with a log in memory and messages as values. It prints the library's version, then
// answers each line of JSON on standard input with the entries per CPU second of one slice.
package main

import (
	"encoding/json"
	"io"
	"log"
	"os"
	"syscall"
	"time"

	// The paths in a GOPATH build of etcd 3.5.
	"go.etcd.io/etcd/api/version"
	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"
)

type request struct {
	Batch        int
	PayloadBytes int
	Seconds      float64
}

// A trio has the nodes 1 to 3, of which 1 leads.
type trio struct {
	nodes   [3]*raft.RawNode
	logs    [3]*raft.MemoryStorage
	applied int
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func newTrio() *trio {
	t := &trio{}
	members := raftpb.ConfState{Voters: []uint64{1, 2, 3}}
	start := raftpb.Snapshot{Metadata: raftpb.SnapshotMetadata{ConfState: members, Index: 1, Term: 1}}
	for at := range t.nodes {
		t.logs[at] = raft.NewMemoryStorage()
		check(t.logs[at].ApplySnapshot(start))
		node, err := raft.NewRawNode(&raft.Config{
			ID:              uint64(at + 1),
			ElectionTick:    10,
			HeartbeatTick:   1,
			Storage:         t.logs[at],
			MaxSizePerMsg:   1 << 20,
			MaxInflightMsgs: 512,
			Logger:          &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
		})
		check(err)
		t.nodes[at] = node
	}
	check(t.nodes[0].Campaign())
	t.drain()
	return t
}

// drain stores, sends and applies until no node has work left.
func (t *trio) drain() {
	for busy := true; busy; {
		busy = false
		for at, node := range t.nodes {
			if !node.HasReady() {
				continue
			}
			busy = true
			ready := node.Ready()
			check(t.logs[at].Append(ready.Entries))
			for _, message := range ready.Messages {
				check(t.nodes[message.To-1].Step(message))
			}
			t.applied += len(ready.CommittedEntries)
			node.Advance(ready)
		}
	}
}

// compact discards the applied entries, as Quorate's cores do.
func (t *trio) compact() {
	for _, storage := range t.logs {
		last, err := storage.LastIndex()
		check(err)
		check(storage.Compact(last))
	}
}

func cpuSeconds() float64 {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()).Seconds()
}

// commitFor must count as commitFor in src/consensus-step.ts does.
func (t *trio) commitFor(r request) float64 {
	payload := make([]byte, r.PayloadBytes)
	before, cpu, began := t.applied, cpuSeconds(), time.Now()
	for time.Since(began).Seconds() < r.Seconds {
		for n := 0; n < 64; n++ {
			entries := make([]raftpb.Entry, r.Batch)
			for at := range entries {
				entries[at].Data = payload
			}
			check(t.nodes[0].Step(raftpb.Message{Type: raftpb.MsgProp, From: 1, Entries: entries}))
			t.drain()
		}
		t.nodes[0].Tick()
		t.drain()
		t.compact()
	}
	return float64(t.applied-before) / 3 / (cpuSeconds() - cpu)
}

func main() {
	t := newTrio()
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	check(output.Encode(version.Version))
	for {
		var r request
		err := input.Decode(&r)
		if err == io.EOF {
			return
		}
		check(err)
		check(output.Encode(t.commitFor(r)))
	}
}

package serve

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"net"
	"sync"

	"github.com/go-zeromq/zmq4"

	"github.com/reprise-sim/reprise/internal/base/lists"
)

// backlogLength is the number of messages kept for replay: vLLM's buffer_steps.
const backlogLength = 10_000

// backlog holds a socket's recent messages, oldest first.
type backlog struct {
	mu    sync.Mutex
	queue []kvMessage
}

func (b *backlog) add(n kvMessage) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.queue) == 2*backlogLength { // the older half has expired
		b.queue = append([]kvMessage(nil), b.queue[backlogLength:]...)
	}
	b.queue = append(b.queue, n)
}

// since returns the retained messages with a sequence number of at least number.
func (b *backlog) since(number uint64) (found []kvMessage) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return lists.Filter(b.queue[max(0, len(b.queue)-backlogLength):], func(n kvMessage) bool { return n.number >= number })
}

// Replay lets subscribers fetch missed messages, like vLLM 0.32's replay_endpoint. It opens one
// ROUTER socket per publisher, on consecutive ports. A request is an empty frame and a start
// sequence number (8 bytes, big-endian). Each reply is an empty frame, topic, number and payload;
// the last has number -1 and no content. Call Replay before the first event.
func (k *KVEvents) Replay(ctx context.Context, endpoint string) error {
	host, port, err := hostPort(endpoint)
	if err != nil {
		return err
	}
	for i, s := range k.sockets {
		s.backlog = &backlog{}
		addr, err := listenZMQ(ctx, address(host, port, i), zmq4.Router, s.serveReplay)
		if err != nil {
			return fmt.Errorf("instance %d: %w", i, err)
		}
		k.replays = append(k.replays, addr)
	}
	return nil
}

// ReplayAddresses returns the addresses of the replay sockets.
func (k *KVEvents) ReplayAddresses() []net.Addr { return k.replays }

// serveReplay handles a peer's replay requests until it disconnects.
func (s *socket) serveReplay(peer *zmq4.Conn) {
	answer := func(topic []byte, n kvMessage) {
		_ = peer.SendMsg(zmq4.NewMsgFrom(append([][]byte{nil}, n.frames(topic)...)...)) // the next read fails too
	}
	for m, err := peer.RecvMsg(); err == nil; m, err = peer.RecvMsg() {
		if len(m.Frames) != 2 || len(m.Frames[1]) != 8 {
			continue // vLLM also ignores malformed requests
		}
		for _, n := range s.backlog.since(binary.BigEndian.Uint64(m.Frames[1])) {
			answer(s.topic, n)
		}
		answer(nil, kvMessage{number: math.MaxUint64})
	}
}

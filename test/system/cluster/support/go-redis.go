// A program with go-redis:  go-redis <mode> <port>...
// For each key on stdin it calls INCR and GET in a goroutine, and prints the key with both results or the error as JSON.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
)

var ctx = context.Background()

func connect(mode string, addresses []string) redis.UniversalClient {
	sentinel := &redis.FailoverOptions{MasterName: "varve", SentinelAddrs: addresses}
	switch mode {
	case "plain":
		return redis.NewClient(&redis.Options{Addr: addresses[0]})
	case "sentinel", "sentinel-transaction":
		return redis.NewFailoverClient(sentinel)
	case "sentinel-cluster":
		return redis.NewFailoverClusterClient(sentinel)
	case "cluster":
		return redis.NewClusterClient(&redis.ClusterOptions{Addrs: addresses})
	case "cluster-reload":
		return redis.NewClusterClient(&redis.ClusterOptions{Addrs: addresses, ClusterStateReloadInterval: time.Second})
	}
	panic("unknown mode " + mode)
}

func step(client redis.UniversalClient, isTransaction bool, key string) any {
	var count *redis.IntCmd
	var read *redis.StringCmd
	if isTransaction {
		transaction := client.TxPipeline()
		count, read = transaction.Incr(ctx, key), transaction.Get(ctx, key)
		if _, err := transaction.Exec(ctx); err != nil {
			return err.Error()
		}
	} else {
		if count = client.Incr(ctx, key); count.Err() != nil {
			return count.Err().Error()
		}
		read = client.Get(ctx, key)
	}
	value, err := read.Int64()
	if err != nil {
		return err.Error()
	}
	return []int64{count.Val(), value}
}

func main() {
	logging.Disable()
	var addresses []string
	for _, port := range os.Args[2:] {
		addresses = append(addresses, "127.0.0.1:"+port)
	}
	client := connect(os.Args[1], addresses)
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		go func(key string) {
			line, _ := json.Marshal([]any{key, step(client, os.Args[1] == "sentinel-transaction", key)})
			fmt.Println(string(line))
		}(lines.Text())
	}
}

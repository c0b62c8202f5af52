// This hosts the clients of ../../outage/README.md with one of three libraries. Its argument names the library.
package main

import (
	"bufio"
	"fmt"
	"os"
	"strings"
	"time"
)

// tooManyReplicas is a replication factor that the controller refuses.
const tooManyReplicas = 9

// constructor creates a client, and returns a function that does its work once.
type constructor func(name, bootstrap string) (work func() error, err error)

var libraries = map[string]map[string]constructor{
	"franz-go": {"Producer": franzGoProducer, "Consumer": franzGoConsumer, "Admin": franzGoAdmin},
	"kafka-go": {"Producer": kafkaGoProducer, "Consumer": kafkaGoConsumer, "Admin": kafkaGoAdmin},
	"sarama": {
		"Producer": saramaProducer, "Consumer": saramaConsumer, "Admin": saramaAdmin,
		"AdminWithoutFullMetadata": saramaAdminWithoutFullMetadata,
	},
}

func main() {
	roles := libraries[os.Args[1]]
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		words := strings.Fields(input.Text())
		role, isIdle := strings.CutPrefix(words[1], "Idle")
		go run(words[0], words[2], roles[role], isIdle)
	}
}

func run(name, bootstrap string, create constructor, isIdle bool) {
	fmt.Println(name, "started")
	work, err := create(name, bootstrap)
	for err != nil {
		fmt.Println(name, "failed", err)
		time.Sleep(time.Second)
		work, err = create(name, bootstrap)
	}
	if isIdle {
		time.Sleep(3 * time.Second)
	}

	for ; ; time.Sleep(time.Second) {
		if err := work(); err != nil {
			fmt.Println(name, "failed", err)
		} else {
			fmt.Println(name, "ok")
		}
	}
}

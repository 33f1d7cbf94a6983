// Writes a bbolt file, the format of Trivy's database: bolt-writer FILE <JSON
//
// Each object of the JSON becomes a bucket, and each string becomes a value.
package main

import (
	"encoding/json"
	"log"
	"os"

	"go.etcd.io/bbolt"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func fill(bucket *bbolt.Bucket, content map[string]any) {
	for key, value := range content {
		if text, isText := value.(string); isText {
			check(bucket.Put([]byte(key), []byte(text)))
			continue
		}
		inner, err := bucket.CreateBucket([]byte(key))
		check(err)
		fill(inner, value.(map[string]any))
	}
}

func main() {
	var buckets map[string]map[string]any
	check(json.NewDecoder(os.Stdin).Decode(&buckets))
	database, err := bbolt.Open(os.Args[1], 0o644, nil)
	check(err)
	transaction, err := database.Begin(true)
	check(err)
	for name, content := range buckets {
		bucket, err := transaction.CreateBucket([]byte(name))
		check(err)
		fill(bucket, content)
	}
	check(transaction.Commit())
	check(database.Close())
}

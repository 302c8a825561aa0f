// Produces for longer than a session lasts, and prints "produced" or the error.
// Arguments: bootstrap server, CA file, mechanism, user, and password or token.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func run(bootstrap, caFile, mechanism, user, secret string) error {
	ca, err := os.ReadFile(caFile)
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	// Each login also sends an authorization id, which the other clients omit.
	mechanisms := map[string]sasl.Mechanism{
		"PLAIN":         plain.Auth{Zid: user, User: user, Pass: secret}.AsMechanism(),
		"SCRAM-SHA-256": scram.Auth{Zid: user, User: user, Pass: secret}.AsSha256Mechanism(),
		"SCRAM-SHA-512": scram.Auth{Zid: user, User: user, Pass: secret}.AsSha512Mechanism(),
		"OAUTHBEARER":   oauth.Auth{Zid: user, Token: secret}.AsMechanism(),
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.DialTLSConfig(&tls.Config{RootCAs: roots}),
		kgo.SASL(mechanisms[mechanism]), kgo.DefaultProduceTopic("logins"))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx := context.Background()
	err = client.Ping(ctx)
	for i := 0; i < 10 && err == nil; i++ {
		err = client.ProduceSync(ctx, kgo.StringRecord("franz-go")).FirstErr()
		time.Sleep(300 * time.Millisecond)
	}
	return err
}

func main() {
	if err := run(os.Args[1], os.Args[2], os.Args[3], os.Args[4], os.Args[5]); err != nil {
		fmt.Println(err)
	} else {
		fmt.Println("produced")
	}
}

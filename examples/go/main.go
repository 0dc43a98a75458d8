// Shop shows each call to Belfry as a command. docs/go-and-java.md says how to run it.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"time"

	"example.com/shop/belfry"
)

const usage = "usage: shop send ORDER | trigger COMMENT | send-code REQUEST | check-code CODE | listen PORT"

var login = belfry.Code{Recipient: "ann", Purpose: "login"}

func main() {
	log.SetFlags(0)
	if len(os.Args) != 3 {
		log.Fatal(usage)
	}
	client := belfry.NewClient(os.Getenv("BELFRY_SERVER"), os.Getenv("BELFRY_API_KEY"))
	if err := run(context.Background(), client, os.Args[1], os.Args[2]); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, client *belfry.Client, command, arg string) error {
	switch command {
	case "send":
		return send(ctx, client, arg)
	case "trigger":
		return trigger(ctx, client, arg)
	case "send-code":
		return sendCode(ctx, client, arg)
	case "check-code":
		return checkCode(ctx, client, arg)
	case "listen":
		return listen(arg)
	default:
		return errors.New(usage)
	}
}

func send(ctx context.Context, client *belfry.Client, order string) error {
	receipt, err := client.Send(ctx, "order-"+order+"/shipped", belfry.Notification{
		Class: "transactional", Template: "order_shipped",
		To:   belfry.To{Email: "ann@example.com"},
		Data: map[string]any{"order": order},
	})
	if err != nil {
		return err
	}
	fmt.Println(receipt.ID)
	return nil
}

func trigger(ctx context.Context, client *belfry.Client, comment string) error {
	data := map[string]any{"document": "7", "title": "Budget", "author": "Bob", "text": "Done"}
	id, err := client.Trigger(ctx, "comment", "comment-"+comment, belfry.Trigger{
		To:   belfry.Audience{Recipients: []string{"ann"}},
		Data: data,
	})
	if err != nil {
		return err
	}
	fmt.Println(id)
	return nil
}

func sendCode(ctx context.Context, client *belfry.Client, request string) error {
	receipt, err := client.SendCode(ctx, "login/"+request, login)
	if err != nil {
		return err
	}
	if receipt.State == "suppressed" {
		return errors.New("this address cannot receive codes")
	}
	fmt.Println(receipt.ID)
	return nil
}

func checkCode(ctx context.Context, client *belfry.Client, entered string) error {
	valid, err := client.CheckCode(ctx, login, entered)
	if err != nil {
		return err
	}
	fmt.Println("valid:", valid)
	return nil
}

func listen(port string) error {
	secret := os.Getenv("BELFRY_EVENT_KEY")
	handler, err := belfry.WebhookHandler(secret, func(_ context.Context, id string, d belfry.Delivery) error {
		fmt.Println(id, d.Notification, d.State)
		return nil
	})
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", port))
	if err != nil {
		return err
	}
	fmt.Println("listening on", listener.Addr())
	mux := http.NewServeMux()
	mux.Handle("POST /belfry-events", handler)
	server := &http.Server{Handler: mux, ReadTimeout: 10 * time.Second}
	return server.Serve(listener)
}

// Sends one notification twice with the generated client. The second response is a replay, and one email is sent.
package main

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"os"
	"time"

	"example.com/shop/belfry"
)

func main() {
	config := belfry.NewConfiguration()
	config.Servers = belfry.ServerConfigurations{{URL: os.Getenv("BELFRY_SERVER")}}
	config.HTTPClient = &http.Client{Timeout: 30 * time.Second}
	client := belfry.NewAPIClient(config)
	ctx := context.WithValue(context.Background(), belfry.ContextAccessToken, os.Getenv("BELFRY_API_KEY"))

	notification := belfry.NotificationInput{
		Class:     new("receipt"),
		Reference: new("order-42"),
		To:        belfry.Recipient{Email: new("ada@example.com")},
		Content: &belfry.Content{
			Subject: new("Order 42 has shipped"),
			Text:    new("It is on its way."),
		},
	}
	request := client.NotificationsAPI.Send(ctx).IdempotencyKey("order-42/shipped").NotificationInput(notification)
	for range 2 {
		accepted, response, err := request.Execute()
		if err != nil {
			// The client does not retry. Executing the same request again is safe.
			log.Fatal(err)
		}
		fmt.Println(notificationID(accepted), "replayed:", response.Header.Get("Idempotency-Replayed") == "true")
	}
}

// notificationID also handles a late duplicate, of which the server remembers only the ID and the state.
func notificationID(accepted *belfry.Taken) string {
	if accepted.Receipt != nil {
		return accepted.Receipt.Id
	}
	return accepted.Remembered.Id
}

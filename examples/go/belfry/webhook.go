package belfry

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"
)

const maxEventBytes = 1 << 20

// Delivery is the status of a notification on one channel.
type Delivery struct {
	ID           string `json:"delivery"`
	Notification string `json:"notification"`
	Channel      string `json:"channel"`
	State        string `json:"state"`
	Revision     int64  `json:"revision"` // Orders the events of one delivery.
}

// WebhookHandler receives the events of a webhook sink whose signing key is secret ("whsec_…").
//
// Events can arrive twice and in any order, so handle should store the id under a unique constraint, in the same
// transaction as its own changes. If it returns an error, Belfry sends the event again.
func WebhookHandler(secret string, handle func(ctx context.Context, id string, d Delivery) error) (http.Handler, error) {
	verifier, err := standardwebhooks.NewWebhook(secret)
	if err != nil {
		return nil, fmt.Errorf("belfry: reading the signing key: %w", err)
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxEventBytes))
		if err != nil {
			http.Error(w, "the body is too large or incomplete", http.StatusRequestEntityTooLarge)
			return
		}
		// The signature covers the raw bytes, so verify them before parsing.
		if err := verifier.Verify(body, r.Header); err != nil {
			http.Error(w, "invalid signature", http.StatusUnauthorized)
			return
		}
		var event struct {
			ID, Type string
			Data     json.RawMessage
		}
		err = json.Unmarshal(body, &event)
		// Other types also get a 2xx, because rejected events eventually block the sink.
		if err == nil && strings.HasPrefix(event.Type, "belfry.delivery.") {
			var delivery Delivery
			if err = json.Unmarshal(event.Data, &delivery); err == nil {
				err = handle(r.Context(), event.ID, delivery)
			}
		}
		if err != nil {
			slog.ErrorContext(r.Context(), "could not handle a Belfry event", "id", event.ID, "error", err)
			http.Error(w, "could not handle the event", http.StatusInternalServerError)
			return
		}
		w.WriteHeader(http.StatusNoContent)
	}), nil
}

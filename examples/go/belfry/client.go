// Package belfry calls Belfry's HTTP API and receives its status events. Copy it into your module.
package belfry

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	maxAttempts    = 6
	attemptTimeout = 10 * time.Second
	firstBackoff   = 500 * time.Millisecond
	maxBackoff     = 10 * time.Second
	maxRetryAfter  = time.Minute
)

// Client is safe for concurrent use. After any error, it is safe to call again with the same key and request.
type Client struct {
	baseURL, apiKey string
	http            *http.Client
}

// NewClient returns a client for the server at baseURL.
func NewClient(baseURL, apiKey string) *Client {
	noRedirects := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &Client{
		baseURL: strings.TrimRight(baseURL, "/"),
		apiKey:  apiKey,
		http:    &http.Client{Timeout: attemptTimeout, CheckRedirect: noRedirects},
	}
}

// RefusedError is a response other than 2xx. After a 5xx or another kind of error, Belfry may have accepted the request.
type RefusedError struct {
	Status     int           `json:"-"`
	Code       string        `json:"code"` // Such as "key_reused". It is empty if a proxy responded.
	Detail     string        `json:"detail"`
	Fields     []FieldError  `json:"errors"`
	RetryAfter time.Duration `json:"-"`
}

// FieldError says why one field of a request is invalid.
type FieldError struct{ Pointer, Detail string }

func (e *RefusedError) Error() string {
	var message strings.Builder
	fmt.Fprintf(&message, "belfry: %d %s: %s", e.Status, e.Code, e.Detail)
	for _, field := range e.Fields {
		fmt.Fprintf(&message, "\n%s: %s", field.Pointer, field.Detail)
	}
	return message.String()
}

func (e *RefusedError) retryable() bool {
	return slices.Contains([]int{408, 429, 500, 502, 503, 504}, e.Status) &&
		e.Code != "too_many_codes" && e.Code != "codes_locked" && e.RetryAfter <= maxRetryAfter
}

// post sends the same key and the same bytes in every attempt, so that Belfry acts on them once.
func (c *Client) post[T any](ctx context.Context, path, key string, request any) (result T, err error) {
	body, err := json.Marshal(request)
	if err != nil {
		return result, fmt.Errorf("belfry: encoding the request: %w", err)
	}
	for attempt, backoff := 1, firstBackoff; ; attempt, backoff = attempt+1, min(2*backoff, maxBackoff) {
		response, err := c.postOnce(ctx, path, key, body)
		if err == nil {
			err = json.Unmarshal(response, &result)
			return result, err
		}
		wait := backoff - rand.N(backoff/2)
		if refused, ok := errors.AsType[*RefusedError](err); ok {
			if !refused.retryable() {
				return result, err
			}
			wait += refused.RetryAfter
		}
		if attempt == maxAttempts {
			return result, err
		}
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return result, errors.Join(ctx.Err(), err)
		}
	}
}

func (c *Client) postOnce(ctx context.Context, path, key string, body []byte) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, c.baseURL+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+c.apiKey)
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("Idempotency-Key", key)
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	response, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode/100 == 2 {
		return response, err
	}
	seconds, _ := strconv.ParseUint(resp.Header.Get("Retry-After"), 10, 32) // Zero if absent.
	refused := &RefusedError{Status: resp.StatusCode, RetryAfter: time.Duration(seconds) * time.Second}
	_ = json.Unmarshal(response, refused) // A proxy's error page need not be JSON.
	return nil, refused
}

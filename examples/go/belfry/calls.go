package belfry

import (
	"context"
	"crypto/rand"
	"net/url"
)

// The requests below have only the most common fields. Your server lists the others at /docs.

// To is the id of a recipient, addresses, or both.
type To struct {
	Recipient string `json:"recipient,omitempty"`
	Email     string `json:"email,omitempty"`
	Phone     string `json:"phone,omitempty"`
}

// Notification is one message.
type Notification struct {
	Class    string   `json:"class"`
	To       To       `json:"to"`
	Channels []string `json:"channels,omitempty"`
	Template string   `json:"template"`
	Data     any      `json:"data,omitempty"`
}

// Receipt says that Belfry has stored a notification.
type Receipt struct {
	ID    string `json:"id"`
	State string `json:"state"`
}

// Send sends one message for each key. Build the key from your own ids.
func (c *Client) Send(ctx context.Context, key string, n Notification) (Receipt, error) {
	return c.post[Receipt](ctx, "/v1/notifications", key, n)
}

// Audience is the people for whom a workflow runs.
type Audience struct {
	Recipients []string `json:"recipients,omitempty"`
	Topics     []string `json:"topics,omitempty"`
}

// Trigger starts a workflow.
type Trigger struct {
	To   Audience `json:"to"`
	Data any      `json:"data,omitempty"`
}

// Trigger starts the workflow once for each key, and returns the trigger's id.
func (c *Client) Trigger(ctx context.Context, workflow, key string, t Trigger) (string, error) {
	triggered, err := c.post[struct{ ID string }](ctx, "/v1/workflows/"+url.PathEscape(workflow)+"/trigger", key, t)
	return triggered.ID, err
}

// Code says whom a one-time code is for, and what it allows.
type Code struct {
	Recipient string `json:"recipient"`
	Purpose   string `json:"purpose"`
	Binding   string `json:"binding,omitempty"` // What the code approves, such as one payment.
	Template  string `json:"template,omitempty"`
	Data      any    `json:"data,omitempty"` // For the template.
}

// SendCode sends a one-time code to the stored recipient. The state is "suppressed" if the code cannot reach them.
func (c *Client) SendCode(ctx context.Context, key string, code Code) (Receipt, error) {
	sent, err := c.post[struct{ Notification Receipt }](ctx, "/v1/codes", key, code)
	return sent.Notification, err
}

// CheckCode reports whether the user entered the right code, and uses it up if so. A wrong code is not an error.
func (c *Client) CheckCode(ctx context.Context, code Code, entered string) (bool, error) {
	check := map[string]string{"recipient": code.Recipient, "purpose": code.Purpose, "code": entered}
	if code.Binding != "" {
		check["binding"] = code.Binding
	}
	// Belfry repeats its answer for a key. With a key that is not fresh and random, a code could be used twice.
	checked, err := c.post[struct{ Valid bool }](ctx, "/v1/codes/check", rand.Text(), check)
	return checked.Valid, err
}

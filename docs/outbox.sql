-- The table that Belfry reads events from, and that a sink writes them to (events.md).
CREATE TABLE belfry_outbox (
  -- Its place in the table. An event is known by the id that it carries, never by this.
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  -- A CloudEvent, or plain JSON.
  event jsonb NOT NULL,
  -- "traceparent"; in the binary mode also "ce-id" and so on, and `event` is its data.
  headers jsonb NOT NULL DEFAULT '{}',
  created_at timestamptz NOT NULL DEFAULT now(),
  -- Set once it is durable in Belfry. Such rows are yours to delete.
  acknowledged_at timestamptz
);
CREATE INDEX ON belfry_outbox (id) WHERE acknowledged_at IS NULL;

-- Without this an event waits for the next look, a second at the most.
CREATE FUNCTION belfry_outbox_wake() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NOTIFY belfry; RETURN NULL; END $$;
CREATE TRIGGER wake AFTER INSERT ON belfry_outbox EXECUTE FUNCTION belfry_outbox_wake();

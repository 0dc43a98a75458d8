-- Says which database this is, and whose. It has at most one row, which the first probe inserts.
CREATE TABLE belfry_identity (
    is_only_row  boolean PRIMARY KEY DEFAULT true CHECK (is_only_row),
    database_id  text    NOT NULL DEFAULT gen_random_uuid()::text,
    installation text
);

from dataclasses import replace
from datetime import UTC, datetime, timedelta

from appointments import Appointment, appointment_changed
from orders import Order, order_changed

from .support import (
    TIMESTAMP,
    NotificationTest,
    belfry,
    categories,
    in_every_order,
    settle,
    subjects,
    through_belfry_outage,
    through_provider_outage,
    waiting,
    with_one_timestamp,
)

PLACED = Order("42", 1, "c1", "placed", "ann", is_new=True)
SHIPPED = replace(PLACED, version=2, change_id="c2", status="shipped", is_new=False)
DELIVERED = replace(SHIPPED, version=3, change_id="c3", status="delivered")
CONFIRMATION = "We have received order 42"
STATUSES = {"shipped": "Order 42 has shipped", "delivered": "Order 42 was delivered"}

BOOKED = Appointment("8", 1, "c1", "booked", "ann", title="Haircut", starts_at=datetime.now(UTC) + timedelta(days=5))
MOVED = replace(BOOKED, version=2, change_id="c2", starts_at=BOOKED.starts_at + timedelta(days=2))
CANCELLED = replace(MOVED, version=3, change_id="c3", status="cancelled")


def notice(appointment: Appointment) -> str:
    day = appointment.starts_at
    return f"{appointment.status.capitalize()}: Haircut on {day:%b} {day.day}, {day.year} UTC"


class Orders(NotificationTest):
    def test_the_status_never_goes_back_and_the_confirmation_always_arrives(self) -> None:
        for current in in_every_order(order_changed, [PLACED, SHIPPED, DELIVERED]):
            sent = subjects("ann")
            sent.remove(CONFIRMATION)
            self.assertEqual(sent, [STATUSES[order.status] for order in current if order is not PLACED])

    def test_a_belfry_outage_loses_and_doubles_nothing(self) -> None:
        for order in [PLACED, SHIPPED]:
            through_belfry_outage(order_changed, order)
            settle()
        self.assertEqual(subjects("ann"), [CONFIRMATION, STATUSES["shipped"]])

    def test_statuses_with_one_timestamp_are_all_sent(self) -> None:
        with_one_timestamp(order_changed, [PLACED, SHIPPED, DELIVERED])
        self.assertEqual(subjects("ann"), [CONFIRMATION, *STATUSES.values()])
        self.assertEqual(categories("order-42"), ["orders", "orders", "receipt"])

    def test_placed_cancelled_and_placed_ends_as_placed(self) -> None:
        changes = [PLACED, replace(SHIPPED, status="cancelled"), replace(DELIVERED, status="placed")]
        for _ in in_every_order(order_changed, changes):
            statuses = [subject for subject in subjects("ann") if subject != CONFIRMATION]
            self.assertEqual(statuses[-1], "Order 42 was placed again")

    def test_the_confirmation_and_the_last_status_follow_a_provider_outage(self) -> None:
        through_provider_outage(order_changed, [PLACED, SHIPPED, DELIVERED])
        self.assertCountEqual(subjects("ann"), [CONFIRMATION, STATUSES["delivered"]])


class Appointments(NotificationTest):
    def test_a_move_leaves_only_the_reminders_of_the_new_time(self) -> None:
        for current in in_every_order(appointment_changed, [BOOKED, MOVED]):
            self.assertEqual(subjects("ann"), [notice(appointment) for appointment in current])
            self.assertEqual(waiting("appointment"), ["ann at day_before, version 2"])

    def test_the_cancellation_is_the_last_message_in_every_order(self) -> None:
        for current in in_every_order(appointment_changed, [BOOKED, MOVED, CANCELLED]):
            self.assertEqual(subjects("ann"), [notice(appointment) for appointment in current])
            self.assertEqual(waiting("appointment"), [])

    def test_a_belfry_outage_loses_and_doubles_nothing(self) -> None:
        through_belfry_outage(appointment_changed, BOOKED)
        self.assertEqual(subjects("ann"), [notice(BOOKED)])
        self.assertEqual(waiting("appointment"), ["ann at day_before, version 1"])

    def test_an_appointment_that_is_cancelled_and_rebooked_with_one_timestamp_is_reminded(self) -> None:
        with_one_timestamp(appointment_changed, [CANCELLED, MOVED])
        self.assertEqual(subjects("ann"), [notice(CANCELLED), notice(MOVED)])
        self.assertEqual(waiting("appointment"), [f"ann at day_before, version {TIMESTAMP}"])
        self.assertEqual(categories("appointment-8"), ["appointments"] * 2)

    def test_a_call_that_arrives_after_the_start_sends_nothing(self) -> None:
        appointment_changed(belfry, replace(BOOKED, starts_at=datetime.now(UTC) - timedelta(minutes=1)))
        self.assertEqual(subjects("ann") + waiting("appointment"), [])

    def test_only_the_new_time_follows_a_provider_outage(self) -> None:
        through_provider_outage(appointment_changed, [BOOKED, MOVED])
        self.assertEqual(subjects("ann"), [notice(MOVED)])

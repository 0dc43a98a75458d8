from dataclasses import replace
from datetime import UTC, datetime, timedelta

from appointments import Appointment, appointment_changed
from orders import Order, order_changed

from .support import (
    NotificationTest,
    belfry,
    in_every_order,
    settle,
    subjects,
    through_belfry_outage,
    through_provider_outage,
    waiting,
)

PLACED = Order("42", 1, "placed", "ann")
SHIPPED = replace(PLACED, version=2, status="shipped")
DELIVERED = replace(PLACED, version=3, status="delivered")
CONFIRMATION = "We have received order 42"
STATUSES = {"shipped": "Order 42 has shipped", "delivered": "Order 42 was delivered"}

BOOKED = Appointment("8", 1, "booked", "ann", title="Haircut", starts_at=datetime.now(UTC) + timedelta(days=5))
MOVED = replace(BOOKED, version=2, starts_at=BOOKED.starts_at + timedelta(days=2))
CANCELLED = replace(MOVED, version=3, status="cancelled")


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

    def test_a_call_that_arrives_after_the_start_sends_nothing(self) -> None:
        appointment_changed(belfry, replace(BOOKED, starts_at=datetime.now(UTC) - timedelta(minutes=1)))
        self.assertEqual(subjects("ann") + waiting("appointment"), [])

    def test_only_the_new_time_follows_a_provider_outage(self) -> None:
        through_provider_outage(appointment_changed, [BOOKED, MOVED])
        self.assertEqual(subjects("ann"), [notice(MOVED)])

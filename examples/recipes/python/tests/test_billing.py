from dataclasses import replace
from datetime import date, timedelta

from invoices import Invoice, invoice_changed
from renewals import Subscription, subscription_changed

from .support import (
    NotificationTest,
    belfry,
    in_every_order,
    subjects,
    through_belfry_outage,
    through_provider_outage,
    waiting,
)

FAILED = Invoice("7", 1, "failed", "ann", cents=4900, currency="EUR", pay_by=date.today() + timedelta(days=14))
FAILED_AGAIN = replace(FAILED, version=2)
PAID = replace(FAILED, version=3, status="paid")
NOTICE = "The payment of invoice 7 failed"
RECEIPT = "Receipt for invoice 7"

ACTIVE = Subscription("5", 1, "ann", plan="Team", renews_on=date.today() + timedelta(days=30))
DUE_SOON = replace(ACTIVE, renews_on=date.today() + timedelta(days=3))
UPGRADED = replace(ACTIVE, version=2, plan="Business")
CANCELLED = replace(ACTIVE, version=3, renews_on=None)


class Invoices(NotificationTest):
    def test_a_failed_payment_is_reported(self) -> None:
        invoice_changed(belfry, FAILED)
        email = belfry.mailbox("ann@example.com").next()
        self.assertEqual(email.message.subject, "The payment of invoice 7 failed")
        self.assertIn("€49.00", email.message.text)

    def test_a_failure_that_arrives_after_the_payment_sends_nothing(self) -> None:
        invoice_changed(belfry, PAID)
        invoice_changed(belfry, FAILED)
        self.assertEqual(subjects("ann"), ["Receipt for invoice 7"])

    def test_every_order_ends_with_one_receipt_and_no_reminders(self) -> None:
        for current in in_every_order(invoice_changed, [FAILED, FAILED_AGAIN, PAID]):
            self.assertEqual(subjects("ann"), [NOTICE] * (len(current) - 1) + [RECEIPT])
            self.assertEqual(waiting("dunning"), [])

    def test_two_failures_leave_one_series_of_reminders(self) -> None:
        for current in in_every_order(invoice_changed, [FAILED, FAILED_AGAIN]):
            self.assertEqual(subjects("ann"), [NOTICE] * len(current))
            self.assertEqual(waiting("dunning"), ["ann at week_before, version 2"])

    def test_a_void_invoice_has_no_receipt_and_no_reminders(self) -> None:
        for current in in_every_order(invoice_changed, [FAILED, replace(PAID, status="void")]):
            self.assertEqual(subjects("ann"), [NOTICE] * (len(current) - 1))
            self.assertEqual(waiting("dunning"), [])

    def test_a_belfry_outage_loses_and_doubles_nothing(self) -> None:
        through_belfry_outage(invoice_changed, FAILED)
        self.assertEqual(subjects("ann"), [NOTICE])
        through_belfry_outage(invoice_changed, PAID)
        self.assertEqual(subjects("ann"), [NOTICE, RECEIPT])
        self.assertEqual(waiting("dunning"), [])

    def test_only_the_receipt_follows_a_provider_outage(self) -> None:
        through_provider_outage(invoice_changed, [FAILED, PAID, replace(PAID, version=4)])
        self.assertEqual(subjects("ann"), [RECEIPT])


class Renewals(NotificationTest):
    def test_the_newest_version_waits(self) -> None:
        for _ in in_every_order(subscription_changed, [ACTIVE, UPGRADED]):
            self.assertEqual(waiting("renewal"), ["ann at week_before, version 2"])
            self.assertEqual(subjects("ann"), [])

    def test_a_cancelled_subscription_is_not_reminded(self) -> None:
        for _ in in_every_order(subscription_changed, [ACTIVE, CANCELLED]):
            self.assertEqual(waiting("renewal"), [])

    def test_a_call_that_a_belfry_outage_has_delayed_reminds_at_once(self) -> None:
        through_belfry_outage(subscription_changed, DUE_SOON)
        [subject] = subjects("ann")
        self.assertIn("Your Team plan renews on", subject)

    def test_a_renewal_in_the_past_is_not_announced(self) -> None:
        subscription_changed(belfry, replace(ACTIVE, renews_on=date.today() - timedelta(days=3)))
        self.assertEqual(subjects("ann"), [])

    def test_a_cancellation_during_a_provider_outage_stops_the_reminder(self) -> None:
        through_provider_outage(subscription_changed, [DUE_SOON, CANCELLED])
        self.assertEqual(subjects("ann"), [])

from dataclasses import replace
from datetime import date, timedelta

from invoices import Invoice, invoice_changed
from renewals import Subscription, subscription_changed

from .support import (
    TIMESTAMP,
    NotificationTest,
    belfry,
    categories,
    in_every_order,
    subjects,
    through_belfry_outage,
    through_provider_outage,
    waiting,
    with_one_timestamp,
)

FAILED = Invoice("7", 1, "c1", "failed", "ann", "p1", 4900, "EUR", pay_by=date.today() + timedelta(days=14))
FAILED_AGAIN = replace(FAILED, version=2, change_id="c2")
PAID = replace(FAILED, version=3, change_id="c3", status="paid")
RETURNED = replace(FAILED, version=4, change_id="c4")
PAID_AGAIN = replace(PAID, version=5, change_id="c5", payment_id="p2")
NOTICE = "The payment of invoice 7 failed"
RECEIPT = "Receipt for invoice 7"

ACTIVE = Subscription("5", 1, "c1", "active", "ann", plan="Team", renews_on=date.today() + timedelta(days=30))
DUE_SOON = replace(ACTIVE, renews_on=date.today() + timedelta(days=3))
UPGRADED = replace(ACTIVE, version=2, change_id="c2", plan="Business")
CANCELLED = replace(ACTIVE, version=3, change_id="c3", status="cancelled")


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

    def test_changes_with_one_timestamp_are_all_reported(self) -> None:
        with_one_timestamp(invoice_changed, [FAILED, replace(FAILED_AGAIN, cents=5400), PAID])
        self.assertEqual([subjects("ann"), waiting("dunning")], [[NOTICE, NOTICE, RECEIPT], []])
        self.assertEqual(categories("invoice-7"), ["billing"] * 3)

    def test_a_payment_that_fails_after_the_last_day_is_reported(self) -> None:
        invoice_changed(belfry, replace(FAILED, pay_by=date.today() - timedelta(days=3)))
        self.assertEqual([subjects("ann"), waiting("dunning")], [[NOTICE], []])

    def test_paid_returned_and_paid_ends_with_a_receipt(self) -> None:
        for current in in_every_order(invoice_changed, [PAID, RETURNED, PAID_AGAIN]):
            sent = subjects("ann")
            self.assertEqual([sent[-1], waiting("dunning")], [RECEIPT, []])
            self.assertCountEqual(sent, [RECEIPT, RECEIPT] + [NOTICE] * current.count(RETURNED))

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
        through_provider_outage(invoice_changed, [FAILED, PAID, replace(PAID, version=4, change_id="c4")])
        self.assertEqual(subjects("ann"), [RECEIPT])


class Renewals(NotificationTest):
    def test_the_newest_version_waits(self) -> None:
        for _ in in_every_order(subscription_changed, [ACTIVE, UPGRADED]):
            self.assertEqual(waiting("renewal"), ["ann at week_before, version 2"])
            self.assertEqual(subjects("ann"), [])

    def test_an_annual_plan_that_is_renewed_early_waits_for_its_new_date(self) -> None:
        subscription_changed(belfry, ACTIVE)
        subscription_changed(belfry, replace(UPGRADED, renews_on=ACTIVE.renews_on + timedelta(days=365)))
        self.assertEqual(waiting("renewal"), ["ann at week_before, version 2"])

    def test_a_subscription_that_is_cancelled_and_restarted_with_one_timestamp_is_reminded(self) -> None:
        with_one_timestamp(subscription_changed, [DUE_SOON, CANCELLED, UPGRADED])
        self.assertEqual(waiting("renewal"), [f"ann at week_before, version {TIMESTAMP}"])
        self.assertEqual(categories("subscription-5"), ["billing"])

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

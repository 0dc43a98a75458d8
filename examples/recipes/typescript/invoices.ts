import type { Belfry } from "belfry-client";

export interface Invoice {
  id: string;
  version: number;
  changeId: string;
  status: "failed" | "paid" | "void";
  customerId: string;
  paymentId: string; // The latest attempt to pay.
  cents: number;
  currency: string;
  payBy: string; // A date, such as "2027-03-30".
}

export async function invoiceChanged(belfry: Belfry, invoice: Invoice): Promise<void> {
  const cancelKey = `invoice-${invoice.id}`;
  const url = `https://app.example/invoices/${invoice.id}`;
  const data = { invoice: invoice.id, cents: invoice.cents, currency: invoice.currency, url };
  if (invoice.status === "failed") {
    await belfry.trigger("dunning", `${cancelKey}/${invoice.changeId}`, {
      to: { recipients: [invoice.customerId] },
      reference: cancelKey,
      cancel_key: cancelKey,
      replace: true,
      sequence: invoice.version,
      data: { ...data, pay_by: invoice.payBy },
    });
    return;
  }
  await belfry.cancelWorkflow("dunning", cancelKey, { sequence: invoice.version });
  if (invoice.status === "paid") {
    await belfry.send(`${cancelKey}/receipt/${invoice.paymentId}`, {
      category: "billing",
      to: { recipient: invoice.customerId },
      reference: cancelKey,
      template: "invoice_receipt",
      data,
    });
  }
}

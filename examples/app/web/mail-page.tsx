// The emails that Belfry's outbox has captured.

import type { Mail } from "../model.ts";
import { usePolled, user } from "./session.ts";
import { Time } from "./time.tsx";

export function MailPage() {
  return (
    <>
      <h1>Email</h1>
      <p className="muted">What Belfry's outbox has captured for {user.email}. Nothing leaves this computer.</p>
      <Mailbox address={user.email} />
    </>
  );
}

export function Mailbox({ address }: { address: string }) {
  const { data: mails, error } = usePolled<Mail[]>(`/mail/${encodeURIComponent(address)}`);
  return (
    <>
      {mails?.length === 0 && <p className="empty">No email yet.</p>}
      {mails?.map(({ id, subject, html, attachments, sentAt }) => (
        <article key={id} className="mail">
          <div className="row">
            <h2>{subject}</h2>
            {attachments.length > 0 && <small>Attached: {attachments.join(", ")}</small>}
            <Time at={sentAt} />
          </div>
          {/* The sandbox runs no scripts, and lets the email's links open in this tab. */}
          <iframe
            title={`Email ${id}: ${subject}`}
            sandbox="allow-top-navigation-by-user-activation"
            srcDoc={html.replace("<head>", '<head><base target="_top">')}
          />
        </article>
      ))}
      <p role="alert">{error?.message}</p>
    </>
  );
}

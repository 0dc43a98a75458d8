// The frame of every page: the bell, the choice of user, the navigation and the routes.

import { Inbox, Preferences } from "belfry-react";
import { Link, Redirect, Route, Switch, useLocation } from "wouter";

import { DOCS, USERS, topicOf } from "../model.ts";
import { DocPage } from "./doc-page.tsx";
import { MailPage } from "./mail-page.tsx";
import { switchUser, user } from "./session.ts";

export function App() {
  const [path, navigate] = useLocation();
  const link = (href: string, label: string) => (
    <Link key={href} href={href} aria-current={href === path ? "page" : undefined}>
      {label}
    </Link>
  );

  return (
    <>
      <header className="top">
        <span className="logo">Margin</span>
        <Inbox
          onMessageClick={({ content }, event) => {
            if (!content.link) return;
            event.preventDefault();
            navigate(new URL(content.link).pathname);
          }}
        />
        <select aria-label="Demo user" value={user.id} onChange={(event) => switchUser(event.target.value)}>
          {USERS.map(({ id, name }) => (
            <option key={id} value={id}>
              {name}
            </option>
          ))}
        </select>
      </header>

      <div className="columns">
        <nav>
          <small>Documents</small>
          {DOCS.map(({ id, title }) => link(`/docs/${id}`, title))}
          <small>You</small>
          {link("/mail", "Email")}
          {link("/preferences", "Preferences")}
        </nav>
        <main>
          <Switch>
            {DOCS.map((doc) => (
              <Route key={doc.id} path={`/docs/${doc.id}`}>
                <DocPage key={doc.id} doc={doc} />
              </Route>
            ))}
            <Route path="/mail" component={MailPage} />
            <Route path="/preferences" component={PreferencesPage} />
            <Redirect to={`/docs/${DOCS[0].id}`} replace />
          </Switch>
        </main>
      </div>
    </>
  );
}

function PreferencesPage() {
  return (
    <>
      <h1>Preferences</h1>
      <p className="muted">Choose how you hear of comments, and on which documents.</p>
      <Preferences
        classes={["transactional"]}
        topicTitle={(topic) => DOCS.find((doc) => topicOf(doc) === topic)?.title ?? topic}
      />
    </>
  );
}

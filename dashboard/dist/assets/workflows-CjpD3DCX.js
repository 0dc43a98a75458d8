import{Cr as e,Dr as t,Er as n,Hn as r,In as i,Ln as a,Mn as o,Nn as s,On as c,Or as l,Rn as u,Sn as d,St as f,Tn as p,U as m,V as h,Vt as g,Xn as _,Xt as v,_n as y,bn as b,br as x,en as S,er as C,fn as w,gn as T,hr as E,in as D,jn as O,rr as k,tr as A,wr as j,xn as M,yn as N,yr as P,zt as ee}from"../app.js";import{$ as te,Aa as ne,Bi as re,Ca as ie,Ga as ae,Hr as oe,Q as se,St as ce,Vi as le,a as ue,c as F,eo as I,gr as L,i as R,na as z,o as B,r as V,rt as H,s as U,to as W,tt as de,un as et}from"./Overview-B6FlBO6s.js";import{_ as tt}from"./Dialogs-TXBMWtfj.js";import{r as G}from"./PromoteButton-D84UiY5l.js";var K={trigger:{icon:V,label:`Workflow settings`,purpose:`A trigger starts one run for each recipient.`},send:{icon:oe,label:`Send a message`,purpose:`Preferences, quiet hours and caps apply.`},delay:{icon:F,label:`Delay`,purpose:`Waits for a while, or until a time.`},wait_for:{icon:B,label:`Wait for something`,purpose:`Continues as soon as it happens.`},branch:{icon:ue,label:`Branch`,purpose:`Takes one path, then continues below.`},batch:{icon:et,label:`Batch into a digest`,purpose:`Later steps run once for many triggers.`},throttle:{icon:U,label:`Throttle`,purpose:`Ends a recipient’s runs beyond a limit.`},fetch:{icon:ae,label:`Fetch data`,purpose:`Asks your application, in a signed request.`},stop_if:{icon:R,label:`Stop`,purpose:`Ends the run if a condition holds.`}},nt=s(`<span><!></span>`);function q(e,t){x(t,!0);let n=E(()=>K[t.kind].icon);var i=nt(),a=C(i);N(a,()=>r(n),(e,t)=>{t(e,{size:`55%`})}),j(i),_(()=>T(i,1,`tile step-icon ${t.kind??``}`)),O(e,i),P()}var rt={description:`Confirms a booking, a move or a cancellation, and reminds a day and an hour before the start.`,class:`transactional`,category:`appointments`,keep_messages:!1,steps:[{name:`notice`,send:{channels:[`email`],template:`appointment_status`,expires_at:`{{ data.starts_at }}`}},{name:`cancelled`,stop_if:`data.status == 'cancelled'`},{name:`day_before`,delay:{until:`{{ data.starts_at }}`,before:`1d`,if_past:`skip`}},{name:`day_reminder`,send:{channels:[`email`],template:`appointment_reminder`,expires_at:`{{ data.starts_at }}`}},{name:`hour_before`,delay:{until:`{{ data.starts_at }}`,before:`1h`,if_past:`skip`}},{name:`hour_reminder`,send:{channels:[`email`],template:`appointment_reminder`,expires_at:`{{ data.starts_at }}`}}]},it={description:`Shows a comment in the app at once, and emails those who do not read it. A mention is emailed sooner.`,class:`transactional`,category:`comments`,keep_messages:!1,steps:[{name:`in_app`,send:{channels:[`inbox`],template:`comment_or_mention`,collapse:`comment-{{ data.comment }}`,version:`{{ data.version }}`}},{name:`audience`,branch:[{if:`recipient.id in data.mentions`,steps:[{name:`time_to_read`,delay:`2m`},{name:`mention_mail`,if:`not steps.in_app.seen`,send:{channels:[`email`],template:`comment_or_mention`,category:`mentions`}}]},{steps:[{name:`unread`,batch:{window:`10m`,key:`{{ data.document }}`,drop_if:`steps.in_app.seen`,drop_muted:!0}},{name:`mail`,send:{channels:[`email`],template:`digest`}}]}]}]},at={description:`Reports a failed payment, and reminds a week and a day before the last day to pay.`,class:`receipt`,category:`billing`,zone:`America/New_York`,keep_messages:!1,steps:[{name:`notice`,send:{channels:[`email`],template:`payment_failed`}},{name:`week_before`,delay:{until:`{{ data.pay_by }}`,before:`7d`,local_time:`09:00`,if_past:`skip`}},{name:`week_reminder`,send:{channels:[`email`],template:`payment_reminder`,expires_at:`{{ data.pay_by }}`}},{name:`day_before`,delay:{until:`{{ data.pay_by }}`,before:`1d`,local_time:`09:00`,if_past:`skip`}},{name:`day_reminder`,send:{channels:[`email`],template:`payment_reminder`,expires_at:`{{ data.pay_by }}`}}]},ot={description:`Pages the person on call twice, and their backup after ten minutes, while an incident is open.`,class:`security`,keep_messages:!1,steps:[{name:`status`,send:{channels:[`inbox`,`email`],template:`incident_status`,collapse:`incident-{{ data.incident }}`,version:`{{ data.version }}`}},{name:`handled`,stop_if:`data.status != 'open'`},{name:`backup_waits`,if:`recipient.id != data.primary`,delay:{until:`{{ data.unanswered_since }}`,after:`10m`}},{name:`page`,send:{channels:[`push`,`sms`],template:`incident_page`}},{name:`no_answer`,delay:`5m`},{name:`page_again`,send:{channels:[`push`,`sms`],template:`incident_page`}}]},st={description:`Announces a subscription’s renewal a week before its date.`,class:`receipt`,category:`billing`,zone:`America/New_York`,keep_messages:!1,steps:[{name:`cancelled`,stop_if:`data.status == 'cancelled'`},{name:`week_before`,delay:{until:`{{ data.renews_on }}`,before:`7d`,local_time:`09:00`}},{name:`reminder`,send:{channels:[`email`],template:`renewal_reminder`,expires_at:`{{ data.renews_on }}`}}]},J={class:`transactional`,keep_messages:!1},ct=Object.assign({"./appointment.json":rt,"./comment.json":it,"./dunning.json":at,"./incident.json":ot,"./renewal.json":st}),lt=Object.assign({"./appointment_reminder/body.md":`Hello {{ belfry.recipient.name|default("there") }},

{{ title }} starts on {{ starts_at|datetime }}.
`,"./appointment_reminder/meta.toml":`description = "Reminds of an appointment."
channels = ["email"]
locale = "en"
`,"./appointment_reminder/sample.json":`{
  "title": "Haircut",
  "starts_at": "2026-12-01T14:00:00Z"
}
`,"./appointment_reminder/subject.txt":`Reminder: {{ title }} on {{ starts_at|date }}
`,"./appointment_status/body.md":`Hello {{ belfry.recipient.name|default("there") }},

{% if status == "cancelled" %}
{{ title }} on {{ starts_at|datetime }} is cancelled.
{% else %}
{{ title }} is booked for {{ starts_at|datetime }}. This replaces any earlier time for this appointment.
{% endif %}
`,"./appointment_status/meta.toml":`description = "Confirms that an appointment is booked or cancelled."
channels = ["email"]
locale = "en"
`,"./appointment_status/sample.json":`{
  "title": "Haircut",
  "starts_at": "2026-12-01T14:00:00Z",
  "status": "booked"
}
`,"./appointment_status/subject.txt":`{{ "Cancelled" if status == "cancelled" else "Booked" }}: {{ title }} on {{ starts_at|date }}
`,"./comment_or_mention/body.md":`{{ author }} {{ "mentioned you in" if belfry.recipient.id in mentions else "commented on" }} {{ title }}:

> {{ text }}

[Reply]({{ url }} "button")
`,"./comment_or_mention/meta.toml":`description = "Quotes a comment, and says whether it mentions the recipient."
channels = ["email", "inbox"]
locale = "en"
`,"./comment_or_mention/push.json":`{
  "title": "{{ author }} {{ "mentioned you in" if belfry.recipient.id in mentions else "commented on" }} {{ title }}",
  "body": "{{ text|truncate(200) }}",
  "link": "{{ url|link }}"
}
`,"./comment_or_mention/sample.json":`{
  "author": "Bob",
  "title": "Budget",
  "text": "@Ann, is travel included?",
  "url": "https://app.example/docs/7",
  "mentions": [
    "ann"
  ]
}
`,"./comment_or_mention/subject.txt":`{{ author }} {{ "mentioned you in" if belfry.recipient.id in mentions else "commented on" }} {{ title }}
`,"./incident_page/meta.toml":`description = "Asks someone to acknowledge an incident."
channels = ["push", "sms"]
locale = "en"
class = "security"
`,"./incident_page/push.json":`{
  "title": "{{ title|truncate(200) }}",
  "body": "Please acknowledge incident {{ incident }}.",
  "link": "{{ url|link }}",
  "sound": "default",
  "apns": { "aps": { "interruption-level": "time-sensitive" } }
}
`,"./incident_page/sample.json":`{
  "incident": "3",
  "title": "Checkout is down",
  "url": "https://app.example/incidents/3"
}
`,"./incident_page/sms.txt":`Incident {{ incident }}: {{ title|truncate(60, end="...") }}. Acknowledge: {{ url|link }}
`,"./incident_status/body.md":`Incident {{ incident }} is {{ status }}: {{ title }}

[View the incident]({{ url }} "button")
`,"./incident_status/meta.toml":`description = "Says that an incident is open, acknowledged or resolved."
channels = ["email", "inbox"]
locale = "en"
class = "security"
`,"./incident_status/push.json":`{
  "title": "{{ status|capitalize }}: {{ title }}",
  "body": "Incident {{ incident }}",
  "link": "{{ url|link }}"
}
`,"./incident_status/sample.json":`{
  "incident": "3",
  "title": "Checkout is down",
  "url": "https://app.example/incidents/3",
  "status": "open",
  "primary": "ann"
}
`,"./incident_status/subject.txt":`{{ status|capitalize }}: {{ title }}
`,"./invoice_receipt/body.md":`Hello {{ belfry.recipient.name|default("there") }},

Thank you. We have received {{ cents|currency(currency, minor_units=true) }} for invoice {{ invoice }}.

[View the invoice]({{ url }} "button")
`,"./invoice_receipt/meta.toml":`description = "Confirms the payment of an invoice."
channels = ["email"]
locale = "en"
class = "receipt"
`,"./invoice_receipt/sample.json":`{
  "invoice": "7",
  "cents": 4900,
  "currency": "EUR",
  "url": "https://app.example/invoices/7"
}
`,"./invoice_receipt/subject.txt":`Receipt for invoice {{ invoice }}
`,"./order_confirmation/body.md":`Hello {{ belfry.recipient.name|default("there") }},

Thank you for order {{ order }}.

[View the order]({{ url }} "button")
`,"./order_confirmation/meta.toml":`description = "Confirms an order."
channels = ["email"]
locale = "en"
class = "receipt"
`,"./order_confirmation/sample.json":`{
  "order": "42",
  "url": "https://app.example/orders/42"
}
`,"./order_confirmation/subject.txt":`We have received order {{ order }}
`,"./order_status/body.md":`Hello {{ belfry.recipient.name|default("there") }},

Order {{ order }} {{ {"placed": "was placed again", "shipped": "has shipped", "delivered": "was delivered", "cancelled": "was cancelled"}[status] }}.

[View the order]({{ url }} "button")
`,"./order_status/meta.toml":`description = "Says that an order has shipped, was delivered or was cancelled."
channels = ["email"]
locale = "en"
`,"./order_status/sample.json":`{
  "order": "42",
  "status": "shipped",
  "url": "https://app.example/orders/42"
}
`,"./order_status/subject.txt":`Order {{ order }} {{ {"placed": "was placed again", "shipped": "has shipped", "delivered": "was delivered", "cancelled": "was cancelled"}[status] }}
`,"./payment_failed/body.md":`Hello {{ belfry.recipient.name|default("there") }},

We could not collect {{ cents|currency(currency, minor_units=true) }} for invoice {{ invoice }}, due on {{ pay_by|date("long") }}.

[Pay the invoice]({{ url }} "button")
`,"./payment_failed/meta.toml":`description = "Says that the payment of an invoice has failed."
channels = ["email"]
locale = "en"
class = "receipt"
`,"./payment_failed/sample.json":`{
  "invoice": "7",
  "cents": 4900,
  "currency": "EUR",
  "url": "https://app.example/invoices/7",
  "pay_by": "2026-12-15"
}
`,"./payment_failed/subject.txt":`The payment of invoice {{ invoice }} failed
`,"./payment_reminder/body.md":`Hello {{ belfry.recipient.name|default("there") }},

Invoice {{ invoice }} for {{ cents|currency(currency, minor_units=true) }} is unpaid. Please pay by {{ pay_by|date("long") }}.

[Pay the invoice]({{ url }} "button")
`,"./payment_reminder/meta.toml":`description = "Reminds of an unpaid invoice."
channels = ["email"]
locale = "en"
class = "receipt"
`,"./payment_reminder/sample.json":`{
  "invoice": "7",
  "cents": 4900,
  "currency": "EUR",
  "url": "https://app.example/invoices/7",
  "pay_by": "2026-12-15"
}
`,"./payment_reminder/subject.txt":`Please pay invoice {{ invoice }} by {{ pay_by|date }}
`,"./renewal_reminder/body.md":`Hello {{ belfry.recipient.name|default("there") }},

Your {{ plan }} plan renews on {{ renews_on|date("long") }}. You can change or cancel it before that day.
`,"./renewal_reminder/meta.toml":`description = "Announces the renewal of a subscription."
channels = ["email"]
locale = "en"
class = "receipt"
`,"./renewal_reminder/sample.json":`{
  "status": "active",
  "plan": "Team",
  "renews_on": "2026-12-15"
}
`,"./renewal_reminder/subject.txt":`Your {{ plan }} plan renews on {{ renews_on|date }}
`});function Y(e){let t=ct[`./${e}.json`];if(!t)throw Error(`examples/recipes has no workflow named ${e}`);return t}var ut={Onboarding:{description:`Welcomes a new user, and reminds them unless they become active within three days.`,...J,category:`onboarding`,zone:`UTC`,steps:[{name:`welcome`,send:{channels:[`email`],template:`onboarding_welcome`}},{name:`activation`,wait_for:{event:`activated`,timeout:`3d`}},{name:`follow_up`,branch:[{if:`steps.activation.matched`,steps:[{name:`first_steps`,send:{channels:[`inbox`],template:`onboarding_first_steps`}}]},{steps:[{name:`morning`,delay:{local_time:`0 9 * * mon-fri`}},{name:`reminder`,send:{channels:[`email`],template:`onboarding_reminder`}}]}]}]},"Comments and mentions":Y(`comment`),"Appointment reminder":Y(`appointment`),"Failed payment":Y(`dunning`),"Renewal reminder":Y(`renewal`),"Incident escalation":Y(`incident`),"Chat messages":{description:`Emails a conversation’s first message at once, and the next ones together.`,...J,category:`conversations`,steps:[{name:`first`,throttle:{window:`10m`,key:`{{ data.conversation }}`,on_limit:`continue`}},{name:`rest`,if:`steps.first.throttled`,batch:{window:`10m`,key:`{{ data.conversation }}`,drop_muted:!0}},{name:`mail`,send:{channels:[`email`],template:`digest`}}]},"Weekly summary":{description:`Collects a week’s activity, and emails it on Monday morning in each recipient’s time zone.`,...J,category:`summaries`,zone:`UTC`,steps:[{name:`week`,batch:{window:`0 8 * * mon`,max_items:200,drop_muted:!0}},{name:`mail`,send:{channels:[`email`],template:`digest`}}]}},dt={...function(){let e={};for(let[t,n]of Object.entries(lt)){let[,r=``,i=``]=t.split(`/`);(e[r]??={})[i]=n}return e}(),onboarding_welcome:{"meta.toml":`description = "Welcomes a new user."
channels = ["email"]
locale = "en"
`,"subject.txt":`Your account is ready
`,"body.md":`# Welcome

${G},

Thank you for signing up. Your account is ready.
`,"sample.json":`{}
`},onboarding_first_steps:{"meta.toml":`description = "Suggests what an active user can do next."
channels = ["inbox"]
locale = "en"
`,"push.json":`{
  "title": "You are up and running",
  "body": "Next, complete your profile."
}
`,"sample.json":`{}
`},onboarding_reminder:{"meta.toml":`description = "Reminds a new user to get started."
channels = ["email"]
locale = "en"
`,"subject.txt":`Ready to get started?
`,"body.md":`${G},

You created an account a few days ago. Sign in to finish setting it up.
`,"sample.json":`{}
`}},en={...J,steps:[]},tn={send:{name:`message`,send:{channels:[`email`],template:``}},delay:{name:`delay`,delay:`1h`},wait_for:{name:`wait`,wait_for:{event:``,timeout:`3d`}},branch:{name:`branch`,branch:[{if:``,steps:[]},{steps:[]}]},batch:{name:`batch`,batch:{window:`10m`}},throttle:{name:`throttle`,throttle:{window:`1d`}},fetch:{name:`fetch`,fetch:{url:``}},stop_if:{name:`stop`,stop_if:``}},nn=s(`<!> <!>`,1),rn=s(`<div class="stack"><!></div>`);function an(n,r){x(r,!0),I(n,{from:async function(){let e=await z(r.name);if(!e)return;let t=await te(de(e.definition),`live`);return{problems:e.problems,example:se(e,t,f.user?.name??``)}},children:(n,a=t)=>{var o=rn(),s=C(o),c=t=>{var n=nn(),o=A(n),s=t=>{m(t,{tone:`warning`,children:(t,n)=>{e();var r=i(`This workflow has problems, so Belfry may refuse the call. Correct them first.`);O(t,r)},$$slots:{default:!0}})},c=t=>{m(t,{tone:`neutral`,children:(t,n)=>{e();var r=i(`This call runs the published version, without the draft’s changes.`);O(t,r)},$$slots:{default:!0}})};p(o,e=>{a().problems?e(s):r.hasChanges&&e(c,1)});var l=k(o,2);ce(l,{get example(){return a().example}}),O(t,n)},l=t=>{m(t,{tone:`neutral`,children:(t,n)=>{e();var r=i(`Publish this workflow to get the call that triggers it.`);O(t,r)},$$slots:{default:!0}})};p(s,e=>{a()?e(c):e(l,-1)}),j(o),O(n,o)},$$slots:{default:!0}}),P()}async function X(e){let t=(await le(e)).reduce((e,{waiting:t,failed:n})=>e+t+n,0);return t?`${v(t,`run has`,`runs have`)} not finished.`:`Every run that has started has finished.`}async function Z(e,t,n){let r=0,i=await L({filter:e,runs:!0,why:t.why},t,(e,t)=>{r+=e.cancelled_triggers?.length??0,n(`${v(t.runs_cancelled,`run`)} cancelled. Keep this page open…`)}),a=v(i.cancelled,`unsent message`),o=i.in_flight?` ${v(i.in_flight,`message`)} in flight may still arrive.`:``;return`Cancelled ${v(r,`trigger`)}, ${v(i.runs_cancelled,`run`)} and ${a}.${o}`}var on=e=>({label:`Cancel runs`,title:`Cancel runs of ${e}`,description:`Cancels the runs, their unsent messages and the scheduled triggers, for good. New triggers still start.`,danger:!0,impact:()=>X(e),fields:[{name:`since`,label:`Only if triggered since`,type:`datetime-local`,hint:`In your time zone. Empty means all runs.`,optional:!0},{name:`cancel_key`,label:`Or only the triggers with this cancel key`,optional:!0}],async run(t,{since:n,cancel_key:r},i){if(n&&r)throw Error(`Enter a time or a cancel key, not both.`);if(r){let{triggers:n}=await re(e,{cancel_key:r},t);return`Cancelled ${v(n,`trigger`)}.`}return Z({workflow:e,accepted_from:n?new Date(n).toISOString():void 0},t,i)}}),sn=s(`<button class="pill"><!></button>`),cn=s(`<p class="pill"><!></p>`),ln=s(`<div class="arm" role="group"><div class="line"></div> <!> <!></div>`),un=s(`<div class="arm"><div class="line"></div> <p class="pill">Otherwise</p> <div class="line last"></div></div>`),dn=s(`<div class="line"></div> <div class="arms"><!> <!></div>`,1),er=s(`<li><div class="line arrow"><!></div> <!> <!></li>`),Q=s(`<ol class="bare"></ol> <div class="line last"><!></div>`,1),tr=s(`<div class="diagram" role="group" aria-label="Diagram" tabindex="0"><div class="flow"><!> <!> <p class="pill">End</p> <!></div></div>`);function nr(e,n){x(n,!0);let i=(e,a=t,o=t,s=t)=>{var c=Q(),l=A(c);M(l,23,a,e=>e.name,(e,a,s)=>{let c=E(()=>[...o(),`steps`,r(s)]);var l=er(),f=C(l),m=C(f);b(m,()=>n.gap??t,()=>r(c),()=>`before ${r(a).name}`),j(f);var g=k(f,2);b(g,()=>n.node,()=>({step:r(a),path:r(c)}));var v=k(g,2),y=e=>{var t=dn(),o=k(A(t),2),s=C(o);M(s,17,()=>r(a).branch,d,(e,t,o)=>{var s=ln(),l=k(C(s),2),d=e=>{var i=sn(),o=C(i);{let e=E(()=>H(r(t)));h(o,{get text(){return r(e)}})}j(i),u(`click`,i,e=>n.onarm(e,r(a).name)),O(e,i)},f=e=>{var n=cn(),i=C(n);{let e=E(()=>H(r(t)));h(i,{get text(){return r(e)}})}j(n),O(e,n)};p(l,e=>{n.onarm?e(d):e(f,-1)});var m=k(l,2);{let e=E(()=>[...r(c),`branch`,o]);i(m,()=>r(t).steps??[],()=>r(e),()=>`to path ${o+1} of ${r(a).name}`)}j(s),_(()=>w(s,`aria-label`,`Path ${o+1} of ${r(a).name??``}`)),O(e,s)});var l=k(s,2),f=e=>{var t=un();O(e,t)},m=E(()=>r(a).branch.at(-1)?.if!==void 0);p(l,e=>{r(m)&&e(f)}),j(o),O(e,t)};p(v,e=>{r(a).branch&&e(y)}),j(l),_(()=>w(l,`aria-label`,r(a).name)),O(e,l)}),j(l);var f=k(l,2),m=C(f);{let e=E(()=>[...o(),`steps`,a().length]);b(m,()=>n.gap??t,()=>r(e),s)}j(f),O(e,c)};function a(e){e.scrollLeft=(e.scrollWidth-e.clientWidth)/2}var o=tr(),s=C(o),c=C(s);b(c,()=>n.trigger);var l=k(c,2);i(l,()=>n.definition.steps,()=>[],()=>`at the end`);var f=k(l,4);b(f,()=>n.children??t),j(s),j(o),y(o,()=>a),O(e,o),P()}a([`click`]);var rr=s(`<small><!></small>`),ir=s(`<!> <div class="node-text"><h3><!></h3> <p><!></p> <!></div>`,1);function ar(e,t){let a=E(()=>l(t.lines)),o=E(()=>n(r(a)[0],``)),s=E(()=>r(a).slice(1));var u=ir(),f=A(u),m=e=>{q(e,{get kind(){return t.kind}})};p(f,e=>{t.kind&&e(m)});var g=k(f,2),v=C(g),y=C(v);b(y,()=>t.children),j(v);var x=k(v,2),S=C(x),w=e=>{var t=i();_(()=>c(t,r(o))),O(e,t)},T=e=>{h(e,{get text(){return r(o)}})};p(S,e=>{t.kind===`trigger`?e(w):e(T,-1)}),j(x);var D=k(x,2);M(D,17,()=>r(s),d,(e,t)=>{var n=rr(),i=C(n);h(i,{get text(){return r(t)}}),j(n),O(e,n)}),j(g),O(e,u)}function or(e,t){x(t,!0);let n=S(t,`value`,15),i=new W(()=>ne(500)),a=E(()=>(i.value??[]).map(({id:e})=>e).filter(e=>e!=="default"));var s=o(),c=A(s),l=e=>{{let t=E(()=>[{value:``,label:`Default`},...r(a)]),o=E(()=>i.error?.message);tt(e,{label:`Brand`,get options(){return r(t)},get error(){return r(o)},get value(){return n()},set value(e){n(e)}})}};p(c,e=>{(r(a).length||i.error)&&e(l)}),O(e,s),P()}function $({pointer:e,missing_variable:t}){return!t||e===`/data`?t:/^\/data\/(.+)/.exec(e)?.[1]?.replaceAll(`/`,`.`)}function sr(e,t){let n=g(e),r=[...new Set(n.errors?.flatMap(e=>$(e)??[]))];if(t?.(r),!r.length)return n;let i=n.errors?.filter(e=>!$(e)),a=i?.length?` ${ee(422,{errors:i}).message}`:``;return Error(`The data needs a value for ${r.join(`, `)}.${a}`,{cause:e})}function cr(t,n){x(n,!1);let r=new W(async()=>(await ie()).unmeasured?.includes(`unsubscribed`));D();var a=o(),s=A(a),c=t=>{m(t,{tone:`warning`,children:(t,n)=>{e();var r=i(`After this, the server cannot be rolled back to Belfry 0.2. If it was just upgraded, ask its operator first.`);O(t,r)},$$slots:{default:!0}})};p(s,e=>{r.value&&e(c)}),O(t,a),P()}export{nr as a,X as c,tn as d,ut as f,K as h,ar as i,an as l,q as m,sr as n,Z as o,dt as p,or as r,on as s,cr as t,en as u};
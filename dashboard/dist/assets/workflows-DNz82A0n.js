import{Cn as i,Dr as l,En as N,Hn as P,Jn as e,Ln as a,Mn as H,Nn as W,Or as c,Pn as t,Rn as u,Sn as d,St as f,Tr as p,U,V,Vt as g,Xt as _,Zn as v,_n as y,bn as b,br as x,en as S,fn as C,gr as w,in as T,ir as E,kn as D,kr as ee,nr as O,tr as k,vn as te,wr as A,xn as j,xr as M,zt as ne}from"../app.js";import{$a as re,Bi as ie,Q as ae,Sa as oe,Vr as n,Wa as r,Z as se,a as ce,c as le,eo as F,et as I,hr as L,i as R,ka as z,ln as B,nt as h,o,r as m,s,ta as ue,xt as de,zi as et}from"./Overview-B5MSkz1h.js";import{_ as tt}from"./Dialogs-CnjlAC9s.js";import{r as G}from"./PromoteButton-DxG5ad10.js";var K={trigger:{icon:m,label:`Workflow settings`,purpose:`A trigger starts one run for each recipient.`},send:{icon:n,label:`Send a message`,purpose:`Preferences, quiet hours and caps apply.`},delay:{icon:le,label:`Delay`,purpose:`Waits for a while, or until a time.`},wait_for:{icon:o,label:`Wait for something`,purpose:`Continues as soon as it happens.`},branch:{icon:ce,label:`Branch`,purpose:`Takes one path, then continues below.`},batch:{icon:B,label:`Batch into a digest`,purpose:`Later steps run once for many triggers.`},throttle:{icon:s,label:`Throttle`,purpose:`Ends a recipient’s runs beyond a limit.`},fetch:{icon:r,label:`Fetch data`,purpose:`Asks your application, in a signed request.`},stop_if:{icon:R,label:`Stop`,purpose:`Ends the run if a condition holds.`}},nt=t(`<span><!></span>`);function q(e,t){M(t,!0);let n=w(()=>K[t.kind].icon);var r=nt(),i=k(r);b(i,()=>P(n),(e,t)=>{t(e,{size:`55%`})}),p(r),v(()=>y(r,1,`tile step-icon ${t.kind??``}`)),H(e,r),x()}var rt={description:`Confirms a booking, a move or a cancellation, and reminds a day and an hour before the start.`,class:`transactional`,category:`appointments`,keep_messages:!1,steps:[{name:`notice`,send:{channels:[`email`],template:`appointment_status`,expires_at:`{{ data.starts_at }}`}},{name:`cancelled`,stop_if:`data.status == 'cancelled'`},{name:`day_before`,delay:{until:`{{ data.starts_at }}`,before:`1d`,if_past:`skip`}},{name:`day_reminder`,send:{channels:[`email`],template:`appointment_reminder`,expires_at:`{{ data.starts_at }}`}},{name:`hour_before`,delay:{until:`{{ data.starts_at }}`,before:`1h`,if_past:`skip`}},{name:`hour_reminder`,send:{channels:[`email`],template:`appointment_reminder`,expires_at:`{{ data.starts_at }}`}}]},it={description:`Shows a comment in the app at once, and emails those who do not read it. A mention is emailed sooner.`,class:`transactional`,category:`comments`,keep_messages:!1,steps:[{name:`in_app`,send:{channels:[`inbox`],template:`comment_or_mention`,collapse:`comment-{{ data.comment }}`,version:`{{ data.version }}`}},{name:`audience`,branch:[{if:`recipient.id in data.mentions`,steps:[{name:`time_to_read`,delay:`2m`},{name:`mention_mail`,if:`not steps.in_app.seen`,send:{channels:[`email`],template:`comment_or_mention`,category:`mentions`}}]},{steps:[{name:`unread`,batch:{window:`10m`,key:`{{ data.document }}`,drop_if:`steps.in_app.seen`,drop_muted:!0}},{name:`mail`,send:{channels:[`email`],template:`digest`}}]}]}]},at={description:`Reports a failed payment, and reminds a week and a day before the last day to pay.`,class:`receipt`,category:`billing`,zone:`America/New_York`,keep_messages:!1,steps:[{name:`notice`,send:{channels:[`email`],template:`payment_failed`}},{name:`week_before`,delay:{until:`{{ data.pay_by }}`,before:`7d`,local_time:`09:00`,if_past:`skip`}},{name:`week_reminder`,send:{channels:[`email`],template:`payment_reminder`,expires_at:`{{ data.pay_by }}`}},{name:`day_before`,delay:{until:`{{ data.pay_by }}`,before:`1d`,local_time:`09:00`,if_past:`skip`}},{name:`day_reminder`,send:{channels:[`email`],template:`payment_reminder`,expires_at:`{{ data.pay_by }}`}}]},ot={description:`Pages the person on call twice, and their backup after ten minutes, while an incident is open.`,class:`security`,keep_messages:!1,steps:[{name:`status`,send:{channels:[`inbox`,`email`],template:`incident_status`,collapse:`incident-{{ data.incident }}`,version:`{{ data.version }}`}},{name:`handled`,stop_if:`data.status != 'open'`},{name:`backup_waits`,if:`recipient.id != data.primary`,delay:{until:`{{ data.unanswered_since }}`,after:`10m`}},{name:`page`,send:{channels:[`push`,`sms`],template:`incident_page`}},{name:`no_answer`,delay:`5m`},{name:`page_again`,send:{channels:[`push`,`sms`],template:`incident_page`}}]},st={description:`Announces a subscription’s renewal a week before its date.`,class:`receipt`,category:`billing`,zone:`America/New_York`,keep_messages:!1,steps:[{name:`cancelled`,stop_if:`data.status == 'cancelled'`},{name:`week_before`,delay:{until:`{{ data.renews_on }}`,before:`7d`,local_time:`09:00`}},{name:`reminder`,send:{channels:[`email`],template:`renewal_reminder`,expires_at:`{{ data.renews_on }}`}}]},J={class:`transactional`,keep_messages:!1},ct=Object.assign({"./appointment.json":rt,"./comment.json":it,"./dunning.json":at,"./incident.json":ot,"./renewal.json":st}),lt=Object.assign({"./appointment_reminder/body.md":`Hello {{ belfry.recipient.name|default("there") }},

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
`}},en={...J,steps:[]},tn={send:{name:`message`,send:{channels:[`email`],template:``}},delay:{name:`delay`,delay:`1h`},wait_for:{name:`wait`,wait_for:{event:``,timeout:`3d`}},branch:{name:`branch`,branch:[{if:``,steps:[]},{steps:[]}]},batch:{name:`batch`,batch:{window:`10m`}},throttle:{name:`throttle`,throttle:{window:`1d`}},fetch:{name:`fetch`,fetch:{url:``}},stop_if:{name:`stop`,stop_if:``}},nn=t(`<!> <!>`,1),rn=t(`<div class="stack"><!></div>`);function an(e,t){M(t,!0),re(e,{from:async function(){let e=await ue(t.name);if(!e)return;let n=await ae(I(e.definition),`live`);return{problems:e.problems,example:se(e,n,f.user?.name??``)}},children:(e,n=c)=>{var r=rn(),i=k(r),W=e=>{var r=nn(),i=O(r),W=e=>{U(e,{tone:`warning`,children:(e,t)=>{A();var n=a(`This workflow has problems, so Belfry may refuse the call. Correct them first.`);H(e,n)},$$slots:{default:!0}})},c=e=>{U(e,{tone:`neutral`,children:(e,t)=>{A();var n=a(`This call runs the published version, without the draft’s changes.`);H(e,n)},$$slots:{default:!0}})};N(i,e=>{n().problems?e(W):t.hasChanges&&e(c,1)});var l=E(i,2);de(l,{get example(){return n().example}}),H(e,r)},l=e=>{U(e,{tone:`neutral`,children:(e,t)=>{A();var n=a(`Publish this workflow to get the call that triggers it.`);H(e,n)},$$slots:{default:!0}})};N(i,e=>{n()?e(W):e(l,-1)}),p(r),H(e,r)},$$slots:{default:!0}}),x()}async function X(e){let t=(await ie(e)).reduce((e,{waiting:t,failed:n})=>e+t+n,0);return t?`${_(t,`run has`,`runs have`)} not finished.`:`Every run that has started has finished.`}async function Z(e,t,n){let r=0,i=await L({filter:e,runs:!0,why:t.why},t,(e,t)=>{r+=e.cancelled_triggers?.length??0,n(`${_(t.runs_cancelled,`run`)} cancelled. Keep this page open…`)}),a=_(i.cancelled,`unsent message`),H=i.in_flight?` ${_(i.in_flight,`message`)} in flight may still arrive.`:``;return`Cancelled ${_(r,`trigger`)}, ${_(i.runs_cancelled,`run`)} and ${a}.${H}`}var on=e=>({label:`Cancel runs`,title:`Cancel runs of ${e}`,description:`Cancels the runs, their unsent messages and the scheduled triggers, for good. New triggers still start.`,danger:!0,impact:()=>X(e),fields:[{name:`since`,label:`Only if triggered since`,type:`datetime-local`,hint:`In your time zone. Empty means all runs.`,optional:!0},{name:`cancel_key`,label:`Or only the triggers with this cancel key`,optional:!0}],async run(t,{since:n,cancel_key:r},i){if(n&&r)throw Error(`Enter a time or a cancel key, not both.`);if(r){let{triggers:n}=await et(e,{cancel_key:r},t);return`Cancelled ${_(n,`trigger`)}.`}return Z({workflow:e,accepted_from:n?new Date(n).toISOString():void 0},t,i)}}),sn=t(`<button class="pill"><!></button>`),cn=t(`<p class="pill"><!></p>`),ln=t(`<div class="arm" role="group"><div class="line"></div> <!> <!></div>`),un=t(`<div class="arm"><div class="line"></div> <p class="pill">Otherwise</p> <div class="line last"></div></div>`),dn=t(`<div class="line"></div> <div class="arms"><!> <!></div>`,1),er=t(`<li><div class="line arrow"><!></div> <!> <!></li>`),Q=t(`<ol class="bare"></ol> <div class="line last"><!></div>`,1),tr=t(`<div class="diagram" role="group" aria-label="Diagram" tabindex="0"><div class="flow"><!> <!> <p class="pill">End</p> <!></div></div>`);function nr(e,t){M(t,!0);let n=(e,r=c,a=c,W=c)=>{var l=Q(),f=O(l);d(f,23,r,e=>e.name,(e,r,W)=>{let l=w(()=>[...a(),`steps`,P(W)]);var f=er(),U=k(f),g=k(U);j(g,()=>t.gap??c,()=>P(l),()=>`before ${P(r).name}`),p(U);var _=E(U,2);j(_,()=>t.node,()=>({step:P(r),path:P(l)}));var y=E(_,2),b=e=>{var a=dn(),W=E(O(a),2),c=k(W);d(c,17,()=>P(r).branch,i,(e,i,a)=>{var W=ln(),c=E(k(W),2),d=e=>{var n=sn(),a=k(n);{let e=w(()=>h(P(i)));V(a,{get text(){return P(e)}})}p(n),u(`click`,n,e=>t.onarm(e,P(r).name)),H(e,n)},f=e=>{var t=cn(),n=k(t);{let e=w(()=>h(P(i)));V(n,{get text(){return P(e)}})}p(t),H(e,t)};N(c,e=>{t.onarm?e(d):e(f,-1)});var U=E(c,2);{let e=w(()=>[...P(l),`branch`,a]);n(U,()=>P(i).steps??[],()=>P(e),()=>`to path ${a+1} of ${P(r).name}`)}p(W),v(()=>C(W,`aria-label`,`Path ${a+1} of ${P(r).name??``}`)),H(e,W)});var f=E(c,2),U=e=>{var t=un();H(e,t)},g=w(()=>P(r).branch.at(-1)?.if!==void 0);N(f,e=>{P(g)&&e(U)}),p(W),H(e,a)};N(y,e=>{P(r).branch&&e(b)}),p(f),v(()=>C(f,`aria-label`,P(r).name)),H(e,f)}),p(f);var U=E(f,2),g=k(U);{let e=w(()=>[...a(),`steps`,r().length]);j(g,()=>t.gap??c,()=>P(e),W)}p(U),H(e,l)};function r(e){e.scrollLeft=(e.scrollWidth-e.clientWidth)/2}var a=tr(),W=k(a),l=k(W);j(l,()=>t.trigger);var f=E(l,2);n(f,()=>t.definition.steps,()=>[],()=>`at the end`);var U=E(f,4);j(U,()=>t.children??c),p(W),p(a),te(a,()=>r),H(e,a),x()}e([`click`]);var rr=t(`<small><!></small>`),ir=t(`<!> <div class="node-text"><h3><!></h3> <p><!></p> <!></div>`,1);function ar(e,t){let n=w(()=>ee(t.lines)),r=w(()=>l(P(n)[0],``)),W=w(()=>P(n).slice(1));var c=ir(),u=O(c),f=e=>{q(e,{get kind(){return t.kind}})};N(u,e=>{t.kind&&e(f)});var U=E(u,2),g=k(U),_=k(g);j(_,()=>t.children),p(g);var y=E(g,2),b=k(y),x=e=>{var t=a();v(()=>D(t,P(r))),H(e,t)},S=e=>{V(e,{get text(){return P(r)}})};N(b,e=>{t.kind===`trigger`?e(x):e(S,-1)}),p(y);var C=E(y,2);d(C,17,()=>P(W),i,(e,t)=>{var n=rr(),r=k(n);V(r,{get text(){return P(t)}}),p(n),H(e,n)}),p(U),H(e,c)}function or(e,t){M(t,!0);let n=S(t,`value`,15),r=new F(()=>z(500)),i=w(()=>(r.value??[]).map(({id:e})=>e).filter(e=>e!=="default"));var a=W(),c=O(a),l=e=>{{let t=w(()=>[{value:``,label:`Default`},...P(i)]),a=w(()=>r.error?.message);tt(e,{label:`Brand`,get options(){return P(t)},get error(){return P(a)},get value(){return n()},set value(e){n(e)}})}};N(c,e=>{(P(i).length||r.error)&&e(l)}),H(e,a),x()}function $({pointer:e,missing_variable:t}){return!t||e===`/data`?t:/^\/data\/(.+)/.exec(e)?.[1]?.replaceAll(`/`,`.`)}function sr(e,t){let n=g(e),r=[...new Set(n.errors?.flatMap(e=>$(e)??[]))];if(t?.(r),!r.length)return n;let i=n.errors?.filter(e=>!$(e)),a=i?.length?` ${ne(422,{errors:i}).message}`:``;return Error(`The data needs a value for ${r.join(`, `)}.${a}`,{cause:e})}function cr(e,t){M(t,!1);let n=new F(async()=>(await oe()).unmeasured?.includes(`unsubscribed`));T();var r=W(),i=O(r),c=e=>{U(e,{tone:`warning`,children:(e,t)=>{A();var n=a(`After this, the server cannot be rolled back to Belfry 0.2. If it was just upgraded, ask its operator first.`);H(e,n)},$$slots:{default:!0}})};N(i,e=>{n.value&&e(c)}),H(e,r),x()}export{nr as a,X as c,tn as d,ut as f,K as h,ar as i,an as l,q as m,sr as n,Z as o,dt as p,or as r,on as s,cr as t,en as u};
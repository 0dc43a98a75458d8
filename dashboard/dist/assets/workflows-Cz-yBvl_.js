import{Cn as i,Dr as l,En as M,Hn as N,Jn as e,Ln as a,Mn as h,Nn as m,Or as P,Pn as t,Rn as u,Sn as d,St as f,Tr as p,U,V,Vt as g,Xt as _,Zn as v,_n as y,bn as b,br as x,en as S,fn as C,gr as w,ir as T,kn as ee,kr as te,nr as E,tr as D,vn as O,wr as k,xn as A,xr as j,zt as ne}from"../app.js";import{$a as re,Br as n,Oa as ie,Q as ae,Qa as oe,Ri as se,Ua as r,Z as ce,a as le,c,cn as F,ea as I,et as L,i as R,mr as z,nt as B,o,r as H,s,xt as W,zi as ue}from"./Overview-DaHiRsJB.js";import{_ as de}from"./Dialogs-B-HcugZt.js";import{r as G}from"./PromoteButton-a0u3LCMr.js";var K={trigger:{icon:H,label:`Workflow settings`,purpose:`A trigger starts one run for each recipient.`},send:{icon:n,label:`Send a message`,purpose:`Preferences, quiet hours and caps apply.`},delay:{icon:c,label:`Delay`,purpose:`Waits for a while, or until a time.`},wait_for:{icon:o,label:`Wait for something`,purpose:`Continues as soon as it happens.`},branch:{icon:le,label:`Branch`,purpose:`Takes one path, then continues below.`},batch:{icon:F,label:`Batch into a digest`,purpose:`Later steps run once for many triggers.`},throttle:{icon:s,label:`Throttle`,purpose:`Ends a recipient’s runs beyond a limit.`},fetch:{icon:r,label:`Fetch data`,purpose:`Asks your application, in a signed request.`},stop_if:{icon:R,label:`Stop`,purpose:`Ends the run if a condition holds.`}},et=t(`<span><!></span>`);function q(e,t){j(t,!0);let n=w(()=>K[t.kind].icon);var r=et(),i=D(r);b(i,()=>N(n),(e,t)=>{t(e,{size:`55%`})}),p(r),v(()=>y(r,1,`tile step-icon ${t.kind??``}`)),h(e,r),x()}var tt={description:`Confirms a booking, a move or a cancellation, and reminds a day and an hour before the start.`,class:`transactional`,category:`appointments`,keep_messages:!1,steps:[{name:`notice`,send:{channels:[`email`],template:`appointment_status`,expires_at:`{{ data.starts_at }}`}},{name:`cancelled`,stop_if:`data.status == 'cancelled'`},{name:`day_before`,delay:{until:`{{ data.starts_at }}`,before:`1d`,if_past:`skip`}},{name:`day_reminder`,send:{channels:[`email`],template:`appointment_reminder`,expires_at:`{{ data.starts_at }}`}},{name:`hour_before`,delay:{until:`{{ data.starts_at }}`,before:`1h`,if_past:`skip`}},{name:`hour_reminder`,send:{channels:[`email`],template:`appointment_reminder`,expires_at:`{{ data.starts_at }}`}}]},nt={description:`Shows a comment in the app at once, and emails those who do not read it. A mention is emailed sooner.`,class:`transactional`,category:`comments`,keep_messages:!1,steps:[{name:`in_app`,send:{channels:[`inbox`],template:`comment_or_mention`,collapse:`comment-{{ data.comment }}`,version:`{{ data.version }}`}},{name:`audience`,branch:[{if:`recipient.id in data.mentions`,steps:[{name:`time_to_read`,delay:`2m`},{name:`mention_mail`,if:`not steps.in_app.seen`,send:{channels:[`email`],template:`comment_or_mention`,category:`mentions`}}]},{steps:[{name:`unread`,batch:{window:`10m`,key:`{{ data.document }}`,drop_if:`steps.in_app.seen`,drop_muted:!0}},{name:`mail`,send:{channels:[`email`],template:`digest`}}]}]}]},rt={description:`Reports a failed payment, and reminds a week and a day before the last day to pay.`,class:`receipt`,category:`billing`,zone:`America/New_York`,keep_messages:!1,steps:[{name:`notice`,send:{channels:[`email`],template:`payment_failed`}},{name:`week_before`,delay:{until:`{{ data.pay_by }}`,before:`7d`,local_time:`09:00`,if_past:`skip`}},{name:`week_reminder`,send:{channels:[`email`],template:`payment_reminder`,expires_at:`{{ data.pay_by }}`}},{name:`day_before`,delay:{until:`{{ data.pay_by }}`,before:`1d`,local_time:`09:00`,if_past:`skip`}},{name:`day_reminder`,send:{channels:[`email`],template:`payment_reminder`,expires_at:`{{ data.pay_by }}`}}]},it={description:`Pages the person on call twice, and their backup after ten minutes, while an incident is open.`,class:`security`,keep_messages:!1,steps:[{name:`status`,send:{channels:[`inbox`,`email`],template:`incident_status`,collapse:`incident-{{ data.incident }}`,version:`{{ data.version }}`}},{name:`handled`,stop_if:`data.status != 'open'`},{name:`backup_waits`,if:`recipient.id != data.primary`,delay:{until:`{{ data.unanswered_since }}`,after:`10m`}},{name:`page`,send:{channels:[`push`,`sms`],template:`incident_page`}},{name:`no_answer`,delay:`5m`},{name:`page_again`,send:{channels:[`push`,`sms`],template:`incident_page`}}]},at={description:`Announces a subscription’s renewal a week before its date.`,class:`receipt`,category:`billing`,zone:`America/New_York`,keep_messages:!1,steps:[{name:`cancelled`,stop_if:`data.status == 'cancelled'`},{name:`week_before`,delay:{until:`{{ data.renews_on }}`,before:`7d`,local_time:`09:00`}},{name:`reminder`,send:{channels:[`email`],template:`renewal_reminder`,expires_at:`{{ data.renews_on }}`}}]},J={class:`transactional`,keep_messages:!1},ot=Object.assign({"./appointment.json":tt,"./comment.json":nt,"./dunning.json":rt,"./incident.json":it,"./renewal.json":at}),st=Object.assign({"./appointment_reminder/body.md":`Hello {{ belfry.recipient.name|default("there") }},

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
`});function Y(e){let t=ot[`./${e}.json`];if(!t)throw Error(`examples/recipes has no workflow named ${e}`);return t}var ct={Onboarding:{description:`Welcomes a new user, and reminds them unless they become active within three days.`,...J,category:`onboarding`,zone:`UTC`,steps:[{name:`welcome`,send:{channels:[`email`],template:`onboarding_welcome`}},{name:`activation`,wait_for:{event:`activated`,timeout:`3d`}},{name:`follow_up`,branch:[{if:`steps.activation.matched`,steps:[{name:`first_steps`,send:{channels:[`inbox`],template:`onboarding_first_steps`}}]},{steps:[{name:`morning`,delay:{local_time:`0 9 * * mon-fri`}},{name:`reminder`,send:{channels:[`email`],template:`onboarding_reminder`}}]}]}]},"Comments and mentions":Y(`comment`),"Appointment reminder":Y(`appointment`),"Failed payment":Y(`dunning`),"Renewal reminder":Y(`renewal`),"Incident escalation":Y(`incident`),"Chat messages":{description:`Emails a conversation’s first message at once, and the next ones together.`,...J,category:`conversations`,steps:[{name:`first`,throttle:{window:`10m`,key:`{{ data.conversation }}`,on_limit:`continue`}},{name:`rest`,if:`steps.first.throttled`,batch:{window:`10m`,key:`{{ data.conversation }}`,drop_muted:!0}},{name:`mail`,send:{channels:[`email`],template:`digest`}}]},"Weekly summary":{description:`Collects a week’s activity, and emails it on Monday morning in each recipient’s time zone.`,...J,category:`summaries`,zone:`UTC`,steps:[{name:`week`,batch:{window:`0 8 * * mon`,max_items:200,drop_muted:!0}},{name:`mail`,send:{channels:[`email`],template:`digest`}}]}},lt={...function(){let e={};for(let[t,n]of Object.entries(st)){let[,r=``,i=``]=t.split(`/`);(e[r]??={})[i]=n}return e}(),onboarding_welcome:{"meta.toml":`description = "Welcomes a new user."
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
`}},ut={...J,steps:[]},dt={send:{name:`message`,send:{channels:[`email`],template:``}},delay:{name:`delay`,delay:`1h`},wait_for:{name:`wait`,wait_for:{event:``,timeout:`3d`}},branch:{name:`branch`,branch:[{if:``,steps:[]},{steps:[]}]},batch:{name:`batch`,batch:{window:`10m`}},throttle:{name:`throttle`,throttle:{window:`1d`}},fetch:{name:`fetch`,fetch:{url:``}},stop_if:{name:`stop`,stop_if:``}},en=t(`<!> <!>`,1),tn=t(`<div class="stack"><!></div>`);function nn(e,t){j(t,!0),oe(e,{from:async function(){let e=await I(t.name);if(!e)return;let n=await ae(L(e.definition),`live`);return{problems:e.problems,example:ce(e,n,f.user?.name??``)}},children:(e,n=P)=>{var r=tn(),i=D(r),m=e=>{var r=en(),i=E(r),m=e=>{U(e,{tone:`warning`,children:(e,t)=>{k();var n=a(`This workflow has problems, so Belfry may refuse the call. Correct them first.`);h(e,n)},$$slots:{default:!0}})},P=e=>{U(e,{tone:`neutral`,children:(e,t)=>{k();var n=a(`This call runs the published version, without the draft’s changes.`);h(e,n)},$$slots:{default:!0}})};M(i,e=>{n().problems?e(m):t.hasChanges&&e(P,1)});var l=T(i,2);W(l,{get example(){return n().example}}),h(e,r)},l=e=>{U(e,{tone:`neutral`,children:(e,t)=>{k();var n=a(`Publish this workflow to get the call that triggers it.`);h(e,n)},$$slots:{default:!0}})};M(i,e=>{n()?e(m):e(l,-1)}),p(r),h(e,r)},$$slots:{default:!0}}),x()}async function X(e){let t=(await ue(e)).reduce((e,{waiting:t,failed:n})=>e+t+n,0);return t?`${_(t,`run has`,`runs have`)} not finished.`:`Every run that has started has finished.`}async function Z(e,t,n){let r=0,i=await z({filter:e,runs:!0,why:t.why},t,(e,t)=>{r+=e.cancelled_triggers?.length??0,n(`${_(t.runs_cancelled,`run`)} cancelled. Keep this page open…`)}),a=_(i.cancelled,`unsent message`),h=i.in_flight?` ${_(i.in_flight,`message`)} in flight may still arrive.`:``;return`Cancelled ${_(r,`trigger`)}, ${_(i.runs_cancelled,`run`)} and ${a}.${h}`}var rn=e=>({label:`Cancel runs`,title:`Cancel runs of ${e}`,description:`Cancels the runs, their unsent messages and the scheduled triggers, for good. New triggers still start.`,danger:!0,impact:()=>X(e),fields:[{name:`since`,label:`Only if triggered since`,type:`datetime-local`,hint:`In your time zone. Empty means all runs.`,optional:!0},{name:`cancel_key`,label:`Or only the triggers with this cancel key`,optional:!0}],async run(t,{since:n,cancel_key:r},i){if(n&&r)throw Error(`Enter a time or a cancel key, not both.`);if(r){let{triggers:n}=await se(e,{cancel_key:r},t);return`Cancelled ${_(n,`trigger`)}.`}return Z({workflow:e,accepted_from:n?new Date(n).toISOString():void 0},t,i)}}),an=t(`<button class="pill"><!></button>`),on=t(`<p class="pill"><!></p>`),sn=t(`<div class="arm" role="group"><div class="line"></div> <!> <!></div>`),cn=t(`<div class="arm"><div class="line"></div> <p class="pill">Otherwise</p> <div class="line last"></div></div>`),Q=t(`<div class="line"></div> <div class="arms"><!> <!></div>`,1),ln=t(`<li><div class="line arrow"><!></div> <!> <!></li>`),un=t(`<ol class="bare"></ol> <div class="line last"><!></div>`,1),dn=t(`<div class="diagram" role="group" aria-label="Diagram" tabindex="0"><div class="flow"><!> <!> <p class="pill">End</p> <!></div></div>`);function er(e,t){j(t,!0);let n=(e,r=P,a=P,m=P)=>{var l=un(),f=E(l);d(f,23,r,e=>e.name,(e,r,m)=>{let l=w(()=>[...a(),`steps`,N(m)]);var f=ln(),U=D(f),g=D(U);A(g,()=>t.gap??P,()=>N(l),()=>`before ${N(r).name}`),p(U);var _=T(U,2);A(_,()=>t.node,()=>({step:N(r),path:N(l)}));var y=T(_,2),b=e=>{var a=Q(),m=T(E(a),2),P=D(m);d(P,17,()=>N(r).branch,i,(e,i,a)=>{var m=sn(),P=T(D(m),2),d=e=>{var n=an(),a=D(n);{let e=w(()=>B(N(i)));V(a,{get text(){return N(e)}})}p(n),u(`click`,n,e=>t.onarm(e,N(r).name)),h(e,n)},f=e=>{var t=on(),n=D(t);{let e=w(()=>B(N(i)));V(n,{get text(){return N(e)}})}p(t),h(e,t)};M(P,e=>{t.onarm?e(d):e(f,-1)});var U=T(P,2);{let e=w(()=>[...N(l),`branch`,a]);n(U,()=>N(i).steps??[],()=>N(e),()=>`to path ${a+1} of ${N(r).name}`)}p(m),v(()=>C(m,`aria-label`,`Path ${a+1} of ${N(r).name??``}`)),h(e,m)});var f=T(P,2),U=e=>{var t=cn();h(e,t)},g=w(()=>N(r).branch.at(-1)?.if!==void 0);M(f,e=>{N(g)&&e(U)}),p(m),h(e,a)};M(y,e=>{N(r).branch&&e(b)}),p(f),v(()=>C(f,`aria-label`,N(r).name)),h(e,f)}),p(f);var U=T(f,2),g=D(U);{let e=w(()=>[...a(),`steps`,r().length]);A(g,()=>t.gap??P,()=>N(e),m)}p(U),h(e,l)};function r(e){e.scrollLeft=(e.scrollWidth-e.clientWidth)/2}var a=dn(),m=D(a),l=D(m);A(l,()=>t.trigger);var f=T(l,2);n(f,()=>t.definition.steps,()=>[],()=>`at the end`);var U=T(f,4);A(U,()=>t.children??P),p(m),p(a),O(a,()=>r),h(e,a),x()}e([`click`]);var tr=t(`<small><!></small>`),nr=t(`<!> <div class="node-text"><h3><!></h3> <p><!></p> <!></div>`,1);function rr(e,t){let n=w(()=>te(t.lines)),r=w(()=>l(N(n)[0],``)),m=w(()=>N(n).slice(1));var P=nr(),u=E(P),f=e=>{q(e,{get kind(){return t.kind}})};M(u,e=>{t.kind&&e(f)});var U=T(u,2),g=D(U),_=D(g);A(_,()=>t.children),p(g);var y=T(g,2),b=D(y),x=e=>{var t=a();v(()=>ee(t,N(r))),h(e,t)},S=e=>{V(e,{get text(){return N(r)}})};M(b,e=>{t.kind===`trigger`?e(x):e(S,-1)}),p(y);var C=T(y,2);d(C,17,()=>N(m),i,(e,t)=>{var n=tr(),r=D(n);V(r,{get text(){return N(t)}}),p(n),h(e,n)}),p(U),h(e,P)}function ir(e,t){j(t,!0);let n=S(t,`value`,15),r=new re(()=>ie(500)),i=w(()=>(r.value??[]).map(({id:e})=>e).filter(e=>e!=="default"));var a=m(),P=E(a),l=e=>{{let t=w(()=>[{value:``,label:`Default`},...N(i)]),a=w(()=>r.error?.message);de(e,{label:`Brand`,get options(){return N(t)},get error(){return N(a)},get value(){return n()},set value(e){n(e)}})}};M(P,e=>{(N(i).length||r.error)&&e(l)}),h(e,a),x()}function $({pointer:e,missing_variable:t}){return!t||e===`/data`?t:/^\/data\/(.+)/.exec(e)?.[1]?.replaceAll(`/`,`.`)}function ar(e,t){let n=g(e),r=[...new Set(n.errors?.flatMap(e=>$(e)??[]))];if(t?.(r),!r.length)return n;let i=n.errors?.filter(e=>!$(e)),a=i?.length?` ${ne(422,{errors:i}).message}`:``;return Error(`The data needs a value for ${r.join(`, `)}.${a}`,{cause:e})}export{Z as a,nn as c,ct as d,lt as f,er as i,ut as l,K as m,ir as n,rn as o,q as p,rr as r,X as s,ar as t,dt as u};
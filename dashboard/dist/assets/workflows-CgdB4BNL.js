import{$t as e,Bn as t,Bt as n,Cn as r,Dn as i,En as a,G as o,Gn as s,Jt as c,Mn as l,Nn as u,On as d,Sn as f,V as p,Wn as m,Wt as h,Yt as g,_r as _,ar as v,dn as y,fn as b,hn as x,hr as S,jt as C,kt as w,ln as T,lr as E,mr as D,mt as ee,nn as O,on as te,q as ne,qn as k,sn as re,tn as A,un as j,ur as M,vn as ie,vr as N,xn as P,yr as ae}from"../app.js";import{B as oe,H as se,Ki as ce,W as F,Yn as le,Zt as ue,_a as de,a as et,c as I,i as L,ii as R,lt as z,o as B,pr as V,r as tt,s as nt,sa as rt,ti as it,ya as H,yi as at,z as ot,zi as st}from"./Overview-B-PyE84Y.js";import{v as ct}from"./Dialogs-q9Jw1bHs.js";import{t as U}from"./Sentence-BycssJJ3.js";import{t as lt}from"./Fieldset-Sdys8VY5.js";import{r as W}from"./PromoteButton-Bh6UdeSX.js";var ut=r(`<div class="pair svelte-zhcqtk"><input placeholder="Field" spellcheck="false" class="svelte-zhcqtk"/> <input class="svelte-zhcqtk"/> <!></div>`),dt=r(`<div class="pairs svelte-zhcqtk"></div> <div><!></div>`,1);function en(n,r){M(r,!0);let i=h(r,`rows`,15),c=h(r,`required`,19,()=>[]),d;async function f(){i([...i(),{name:``,value:``}]),await u(),d.lastElementChild?.querySelector(`input`)?.focus()}lt(n,{get legend(){return r.legend},get hint(){return r.hint},children:(n,r)=>{var u=dt(),p=s(u);y(p,21,i,b,(n,r,a)=>{let s=v(()=>l(r).name||`field ${a+1}`),u=v(()=>!l(r).value&&c().some(e=>`${l(r).name}.`.startsWith(`${e}.`)));var d=ut(),f=m(d);A(f),O(f,`aria-label`,`Field ${a+1}`);var p=k(f,2);A(p);var h=k(p,2);o(h,{variant:`ghost`,get icon(){return ne},get"aria-label"(){return`Remove ${l(s)??``}`},onclick:()=>i(i().toSpliced(a,1))}),S(d),t(()=>{O(p,`aria-label`,`Value of ${l(s)??``}`),O(p,`aria-invalid`,l(u)||void 0),O(p,`placeholder`,l(u)?`Required`:l(r).example?`e.g. ${l(r).example}`:`Not set`)}),e(f,()=>l(r).name,e=>l(r).name=e),e(p,()=>l(r).value,e=>l(r).value=e),P(n,d)}),S(p),g(p,e=>d=e,()=>d);var h=k(p,2),_=m(h);o(_,{size:`sm`,get icon(){return it},onclick:f,children:(e,t)=>{D();var n=a(`Add field`);P(e,n)},$$slots:{default:!0}}),S(h),t(()=>O(p,`hidden`,!i().length)),P(n,u)},$$slots:{default:!0}}),E()}var G={trigger:{icon:tt,label:`Workflow settings`,purpose:`A trigger starts one run for each recipient.`},send:{icon:V,label:`Send a message`,purpose:`Preferences, quiet hours and caps apply.`},delay:{icon:I,label:`Delay`,purpose:`Waits for a while, or until a time.`},wait_for:{icon:B,label:`Wait for something`,purpose:`Continues as soon as it happens.`},branch:{icon:et,label:`Branch`,purpose:`Takes one path, then continues below.`},batch:{icon:ue,label:`Batch into a digest`,purpose:`Later steps run once for many triggers.`},throttle:{icon:nt,label:`Throttle`,purpose:`Ends a recipient’s runs beyond a limit.`},fetch:{icon:rt,label:`Fetch data`,purpose:`Asks your application, in a signed request.`},stop_if:{icon:L,label:`Stop`,purpose:`Ends the run if a condition holds.`}},tn=r(`<span><!></span>`);function K(e,n){M(n,!0);let r=v(()=>G[n.kind].icon);var i=tn(),a=m(i);T(a,()=>l(r),(e,t)=>{t(e,{size:`55%`})}),S(i),t(()=>te(i,1,`step-icon ${n.kind??``}`)),P(e,i),E()}var nn={description:`Confirms a booking, a move or a cancellation, and reminds a day and an hour before the start.`,class:`transactional`,category:`appointments`,keep_messages:!1,steps:[{name:`notice`,send:{channels:[`email`],template:`appointment_status`,expires_at:`{{ data.starts_at }}`}},{name:`cancelled`,stop_if:`data.status == 'cancelled'`},{name:`day_before`,delay:{until:`{{ data.starts_at }}`,before:`1d`,if_past:`skip`}},{name:`day_reminder`,send:{channels:[`email`],template:`appointment_reminder`,expires_at:`{{ data.starts_at }}`}},{name:`hour_before`,delay:{until:`{{ data.starts_at }}`,before:`1h`,if_past:`skip`}},{name:`hour_reminder`,send:{channels:[`email`],template:`appointment_reminder`,expires_at:`{{ data.starts_at }}`}}]},rn={description:`Shows a comment in the app at once, and emails those who do not read it. A mention is emailed sooner.`,class:`transactional`,category:`comments`,keep_messages:!1,steps:[{name:`in_app`,send:{channels:[`inbox`],template:`comment_or_mention`,collapse:`comment-{{ data.comment }}`,version:`{{ data.version }}`}},{name:`audience`,branch:[{if:`recipient.id in data.mentions`,steps:[{name:`time_to_read`,delay:`2m`},{name:`mention_mail`,if:`not steps.in_app.seen`,send:{channels:[`email`],template:`comment_or_mention`,category:`mentions`}}]},{steps:[{name:`unread`,batch:{window:`10m`,key:`{{ data.document }}`,drop_if:`steps.in_app.seen`,drop_muted:!0}},{name:`mail`,send:{channels:[`email`],template:`digest`}}]}]}]},an={description:`Reports a failed payment, and reminds a week and a day before the last day to pay.`,class:`receipt`,category:`billing`,zone:`America/New_York`,keep_messages:!1,steps:[{name:`notice`,send:{channels:[`email`],template:`payment_failed`}},{name:`week_before`,delay:{until:`{{ data.pay_by }}`,before:`7d`,local_time:`09:00`,if_past:`skip`}},{name:`week_reminder`,send:{channels:[`email`],template:`payment_reminder`,expires_at:`{{ data.pay_by }}`}},{name:`day_before`,delay:{until:`{{ data.pay_by }}`,before:`1d`,local_time:`09:00`,if_past:`skip`}},{name:`day_reminder`,send:{channels:[`email`],template:`payment_reminder`,expires_at:`{{ data.pay_by }}`}}]},on={description:`Pages the person on call twice, and their backup after ten minutes, while an incident is open.`,class:`security`,keep_messages:!1,steps:[{name:`status`,send:{channels:[`inbox`,`email`],template:`incident_status`,collapse:`incident-{{ data.incident }}`,version:`{{ data.version }}`}},{name:`handled`,stop_if:`data.status != 'open'`},{name:`backup_waits`,if:`recipient.id != data.primary`,delay:{until:`{{ data.unanswered_since }}`,after:`10m`}},{name:`page`,send:{channels:[`push`,`sms`],template:`incident_page`}},{name:`no_answer`,delay:`5m`},{name:`page_again`,send:{channels:[`push`,`sms`],template:`incident_page`}}]},sn={description:`Announces a subscription’s renewal a week before its date.`,class:`receipt`,category:`billing`,zone:`America/New_York`,keep_messages:!1,steps:[{name:`cancelled`,stop_if:`data.status == 'cancelled'`},{name:`week_before`,delay:{until:`{{ data.renews_on }}`,before:`7d`,local_time:`09:00`}},{name:`reminder`,send:{channels:[`email`],template:`renewal_reminder`,expires_at:`{{ data.renews_on }}`}}]},q={class:`transactional`,keep_messages:!1},cn=Object.assign({"./appointment.json":nn,"./comment.json":rn,"./dunning.json":an,"./incident.json":on,"./renewal.json":sn}),ln=Object.assign({"./appointment_reminder/body.md":`Hello {{ belfry.recipient.name|default("there") }},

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
`});function J(e){let t=cn[`./${e}.json`];if(!t)throw Error(`examples/recipes has no workflow named ${e}`);return t}var un={Onboarding:{description:`Welcomes a new user, and reminds them unless they become active within three days.`,...q,category:`onboarding`,zone:`UTC`,steps:[{name:`welcome`,send:{channels:[`email`],template:`onboarding_welcome`}},{name:`activation`,wait_for:{event:`activated`,timeout:`3d`}},{name:`follow_up`,branch:[{if:`steps.activation.matched`,steps:[{name:`first_steps`,send:{channels:[`inbox`],template:`onboarding_first_steps`}}]},{steps:[{name:`morning`,delay:{local_time:`0 9 * * mon-fri`}},{name:`reminder`,send:{channels:[`email`],template:`onboarding_reminder`}}]}]}]},"Comments and mentions":J(`comment`),"Appointment reminder":J(`appointment`),"Failed payment":J(`dunning`),"Renewal reminder":J(`renewal`),"Incident escalation":J(`incident`),"Chat messages":{description:`Emails a conversation’s first message at once, and the next ones together.`,...q,category:`conversations`,steps:[{name:`first`,throttle:{window:`10m`,key:`{{ data.conversation }}`,on_limit:`continue`}},{name:`rest`,if:`steps.first.throttled`,batch:{window:`10m`,key:`{{ data.conversation }}`,drop_muted:!0}},{name:`mail`,send:{channels:[`email`],template:`digest`}}]},"Weekly summary":{description:`Collects a week’s activity, and emails it on Monday morning in each recipient’s time zone.`,...q,category:`summaries`,zone:`UTC`,steps:[{name:`week`,batch:{window:`0 8 * * mon`,max_items:200,drop_muted:!0}},{name:`mail`,send:{channels:[`email`],template:`digest`}}]}},dn={...function(){let e={};for(let[t,n]of Object.entries(ln)){let[,r=``,i=``]=t.split(`/`);(e[r]??={})[i]=n}return e}(),onboarding_welcome:{"meta.toml":`description = "Welcomes a new user."
channels = ["email"]
locale = "en"
`,"subject.txt":`Your account is ready
`,"body.md":`# Welcome

${W},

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
`,"body.md":`${W},

You created an account a few days ago. Sign in to finish setting it up.
`,"sample.json":`{}
`}},er={...q,steps:[]},tr={send:{name:`message`,send:{channels:[`email`],template:``}},delay:{name:`delay`,delay:`1h`},wait_for:{name:`wait`,wait_for:{event:``,timeout:`3d`}},branch:{name:`branch`,branch:[{if:``,steps:[]},{steps:[]}]},batch:{name:`batch`,batch:{window:`10m`}},throttle:{name:`throttle`,throttle:{window:`1d`}},fetch:{name:`fetch`,fetch:{url:``}},stop_if:{name:`stop`,stop_if:``}},nr=r(`<!> <!>`,1),rr=r(`<div class="stack"><!></div>`);function ir(e,t){M(t,!0),de(e,{from:async function(){let e=await at(t.name);if(!e)return;let n=await oe(se(e.definition),`live`);return{problems:e.problems,example:ot(e,n,ee.user?.name??``)}},children:(e,n=N)=>{var r=rr(),i=m(r),o=e=>{var r=nr(),i=s(r),o=e=>{p(e,{tone:`warning`,children:(e,t)=>{D();var n=a(`This workflow has problems, so Belfry may refuse the call. Correct them first.`);P(e,n)},$$slots:{default:!0}})},c=e=>{p(e,{tone:`neutral`,children:(e,t)=>{D();var n=a(`This call runs the published version, without the draft’s changes.`);P(e,n)},$$slots:{default:!0}})};x(i,e=>{n().problems?e(o):t.hasChanges&&e(c,1)});var l=k(i,2);z(l,{get example(){return n().example}}),P(e,r)},c=e=>{p(e,{tone:`neutral`,children:(e,t)=>{D();var n=a(`Publish this workflow to get the call that triggers it.`);P(e,n)},$$slots:{default:!0}})};x(i,e=>{n()?e(o):e(c,-1)}),S(r),P(e,r)},$$slots:{default:!0}}),E()}async function Y(e){let t=(await R(e)).reduce((e,{waiting:t,failed:n})=>e+t+n,0);return t?`${n(t,`run has`,`runs have`)} not finished.`:`Every run has finished.`}async function X(e,t,r){let i=await le({filter:e,runs:!0,why:t.why},t,(e,t)=>r(`${n(t.runs_cancelled,`run`)} cancelled. Keep this page open…`)),a=n(i.cancelled,`unsent message`),o=i.in_flight?` ${n(i.in_flight,`message`)} in flight may still arrive.`:``;return`Cancelled ${n(i.runs_cancelled,`run`)} and ${a}.${o}`}var ar=e=>({label:`Cancel runs`,title:`Cancel runs of ${e}`,description:`Ends the runs and cancels their unsent messages. This cannot be undone. New triggers still start.`,danger:!0,impact:()=>Y(e),fields:[{name:`since`,label:`Only if triggered since`,type:`datetime-local`,hint:`In your time zone. Empty means all runs.`,optional:!0}],run(t,{since:n},r){return X({workflow:e,accepted_from:n?new Date(n).toISOString():void 0},t,r)}}),or=r(`<button class="pill"><!></button>`),sr=r(`<p class="pill"><!></p>`),cr=r(`<div class="arm" role="group"><div class="line"></div> <!> <!></div>`),Z=r(`<div class="arm"><div class="line"></div> <p class="pill">Otherwise</p> <div class="line last"></div></div>`),lr=r(`<div class="line"></div> <div class="arms"><!> <!></div>`,1),ur=r(`<li><div class="line arrow"><!></div> <!> <!></li>`),dr=r(`<ol></ol> <div class="line last"><!></div>`,1),ei=r(`<div class="diagram" role="group" aria-label="Diagram" tabindex="0"><div class="flow"><!> <!> <p class="pill">End</p> <!></div></div>`);function ti(e,n){M(n,!0);let r=(e,i=N,a=N,o=N)=>{var c=dr(),u=s(c);y(u,23,i,e=>e.name,(e,i,o)=>{let c=v(()=>[...a(),`steps`,l(o)]);var u=ur(),f=m(u),p=m(f);j(p,()=>n.gap??N,()=>l(c),()=>`before ${l(i).name}`),S(f);var h=k(f,2);j(h,()=>n.node,()=>({step:l(i),path:l(c)}));var g=k(h,2),_=e=>{var a=lr(),o=k(s(a),2),u=m(o);y(u,17,()=>l(i).branch,b,(e,a,o)=>{var s=cr(),u=k(m(s),2),f=e=>{var t=or(),r=m(t);{let e=v(()=>F(l(a)));U(r,{get text(){return l(e)}})}S(t),d(`click`,t,e=>n.onarm(e,l(i).name)),P(e,t)},p=e=>{var t=sr(),n=m(t);{let e=v(()=>F(l(a)));U(n,{get text(){return l(e)}})}S(t),P(e,t)};x(u,e=>{n.onarm?e(f):e(p,-1)});var h=k(u,2);{let e=v(()=>[...l(c),`branch`,o]);r(h,()=>l(a).steps??[],()=>l(e),()=>`to path ${o+1} of ${l(i).name}`)}S(s),t(()=>O(s,`aria-label`,`Path ${o+1} of ${l(i).name??``}`)),P(e,s)});var f=k(u,2),p=e=>{var t=Z();P(e,t)},h=v(()=>l(i).branch.at(-1)?.if!==void 0);x(f,e=>{l(h)&&e(p)}),S(o),P(e,a)};x(g,e=>{l(i).branch&&e(_)}),S(u),t(()=>O(u,`aria-label`,l(i).name)),P(e,u)}),S(u);var f=k(u,2),p=m(f);{let e=v(()=>[...a(),`steps`,i().length]);j(p,()=>n.gap??N,()=>l(e),o)}S(f),P(e,c)};function i(e){e.scrollLeft=(e.scrollWidth-e.clientWidth)/2}var a=ei(),o=m(a),c=m(o);j(c,()=>n.trigger);var u=k(c,2);r(u,()=>n.definition.steps,()=>[],()=>`at the end`);var f=k(u,4);j(f,()=>n.children??N),S(o),S(a),re(a,()=>i),P(e,a),E()}i([`click`]);var ni=r(`<small><!></small>`),ri=r(`<!> <div class="node-text"><h3><!></h3> <p><!></p> <!></div>`,1);function ii(e,n){let r=v(()=>ae(n.lines)),i=v(()=>_(l(r)[0],``)),o=v(()=>l(r).slice(1));var c=ri(),u=s(c),d=e=>{K(e,{get kind(){return n.kind}})};x(u,e=>{n.kind&&e(d)});var f=k(u,2),p=m(f),h=m(p);j(h,()=>n.children),S(p);var g=k(p,2),C=m(g),w=e=>{var n=a();t(()=>ie(n,l(i))),P(e,n)},T=e=>{U(e,{get text(){return l(i)}})};x(C,e=>{n.kind===`trigger`?e(w):e(T,-1)}),S(g);var E=k(g,2);y(E,17,()=>l(o),b,(e,t)=>{var n=ni(),r=m(n);U(r,{get text(){return l(t)}}),S(n),P(e,n)}),S(f),P(e,c)}function ai(e,t){M(t,!0);let n=h(t,`value`,15),r=new H(()=>ce(500)),i=v(()=>(r.value??[]).map(({id:e})=>e).filter(e=>e!=="default"));var a=f(),o=s(a),c=e=>{{let t=v(()=>[{value:``,label:`Default`},...l(i)]),a=v(()=>r.error?.message);ct(e,{label:`Brand`,get options(){return l(t)},get error(){return l(a)},get value(){return n()},set value(e){n(e)}})}};x(o,e=>{(l(i).length||r.error)&&e(c)}),P(e,a),E()}function Q({pointer:e,missing_variable:t}){return!t||e===`/data`?t:/^\/data\/(.+)/.exec(e)?.[1]?.replaceAll(`/`,`.`)}var $=e=>[...new Set(C(e).errors?.flatMap(e=>Q(e)??[]))];function oi(e){let t=C(e),n=$(t);if(!n.length)return t;let r=t.errors?.filter(e=>!Q(e)),i=r?.length?` ${w(422,{errors:r}).message}`:``;return Error(`The data needs a value for ${n.join(`, `)}.${i}`,{cause:e})}function si(e,t){M(t,!1);let n=new H(async()=>(await st()).unmeasured?.includes(`unsubscribed`));c();var r=f(),i=s(r),o=e=>{p(e,{tone:`warning`,children:(e,t)=>{D();var n=a(`After this, the server cannot be rolled back to Belfry 0.2. If it was just upgraded, ask its operator first.`);P(e,n)},$$slots:{default:!0}})};x(i,e=>{n.value&&e(o)}),P(e,r),E()}export{en as _,ii as a,ar as c,er as d,tr as f,G as g,K as h,ai as i,Y as l,dn as m,$ as n,ti as o,un as p,oi as r,X as s,si as t,ir as u};
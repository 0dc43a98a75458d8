// The worker of the BullMQ peer: one call to the provider for each job, over persistent connections.
// Webhooks are signed as in Standard Webhooks, with the key in SIGNING_KEY.
//
//   node worker.js REDIS_PORT CONCURRENCY http 127.0.0.1:PORT
//   node worker.js REDIS_PORT CONCURRENCY smtp 127.0.0.1:PORT CONNECTIONS
'use strict';

const { createHmac, createSecretKey } = require('node:crypto');
const { Worker } = require('bullmq');

const [port, concurrency, kind, sink, connections] = process.argv.slice(2);

function byHttp() {
  const { Pool } = require('undici');
  const pool = new Pool(`http://${sink}`, { connections: Number(concurrency), pipelining: 1 });
  const key = createSecretKey(process.env.SIGNING_KEY.replace('whsec_', ''), 'base64');
  return async (job) => {
    const body = JSON.stringify(job.data.content.webhook);
    const timestamp = String(Math.floor(Date.now() / 1000));
    const signature = createHmac('sha256', key).update(`${job.id}.${timestamp}.${body}`).digest('base64');
    const headers = {
      'content-type': 'application/json',
      'webhook-id': job.id,
      'webhook-timestamp': timestamp,
      'webhook-signature': `v1,${signature}`,
    };
    const { statusCode, body: answer } = await pool.request({ path: '/now', method: 'POST', headers, body });
    await answer.dump();
    if (statusCode >= 300) throw new Error(`answered ${statusCode}`);
  };
}

// Renders Belfry's own template files with nunjucks, which compiles each once.
function templates(autoescape) {
  const nunjucks = require('nunjucks');
  const options = { autoescape, trimBlocks: true, lstripBlocks: true };
  return new nunjucks.Environment(new nunjucks.FileSystemLoader('templates'), options)
    .addGlobal('belfry', { locale: 'en' })
    .addFilter('link', (address) => new URL(address).href)
    .addFilter('format', (pattern, number) => number.toFixed(Number(pattern[2])));
}

function bySmtp() {
  const plain = templates(false);
  const escaped = templates(true);
  const nodemailer = require('nodemailer');
  const [host, smtpPort] = sink.split(':');
  const mailer = nodemailer.createTransport({
    host,
    port: Number(smtpPort),
    secure: false,
    ignoreTLS: true,
    pool: true,
    maxConnections: Number(connections),
    maxMessages: Infinity,
    logger: false,
  });
  return async (job) => {
    const { to, template, data } = job.data;
    const subject = plain.render(`${template}/subject.txt`, data).trim();
    const text = plain.render(`${template}/text.txt`, data);
    const html = escaped.render(`${template}/html.html`, data);
    await mailer.sendMail({ from: 'Shop <shop@example.com>', to: to.email, subject, text, html });
  };
}

const worker = new Worker('notify', kind === 'smtp' ? bySmtp() : byHttp(), {
  connection: { host: '127.0.0.1', port: Number(port), enableAutoPipelining: true },
  concurrency: Number(concurrency),
});
// Failures show as messages that do not come.
worker.on('error', () => {});

process.once('SIGTERM', async () => {
  await worker.close();
  process.exit(0);
});

worker.waitUntilReady().then(() => console.log(`ready beside 127.0.0.1:${port}`));

// A small SMTP server for the browser scripts.
const net = require("node:net");

function serveSmtp(socket, mailServer) {
  let to, lines;
  const say = (line) => socket.write(`${line}\r\n`);
  say("220 here");
  require("node:readline")
    .createInterface({ input: socket, crlfDelay: Infinity })
    .on("error", () => {})
    .on("line", (line) => {
      if (lines && line === ".") {
        const raw = lines.join("\r\n");
        const message = { to, raw, subject: raw.match(/^Subject: (.*)/m)?.[1] };
        lines = undefined;
        mailServer.answer(message).then((reply) => {
          mailServer.messages.push({ ...message, reply });
          if (reply) say(reply);
          else socket.end();
        });
      } else if (lines) lines.push(line);
      else {
        if (line.startsWith("RCPT")) to = line.match(/<(.*)>/)[1];
        if (line === "DATA") lines = [];
        say(lines ? "354 go on" : "250 ok");
      }
    });
}

/**
 * Adds each message to `mailServer.messages`. `mailServer.answer` gives the reply to it, or nothing to close the
 * connection instead.
 */
const createSmtpServer = (mailServer) => net.createServer((socket) => serveSmtp(socket, mailServer));

module.exports = { createSmtpServer };

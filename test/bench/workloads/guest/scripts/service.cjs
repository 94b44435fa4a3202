// A service that does not leak: each request for /work renders a page into a cache of fixed size, and answers with its hash.
const { createHash } = require('node:crypto');
const { createServer } = require('node:http');
const { gzipSync } = require('node:zlib');

const CACHED_PAGES = 210;
const pages = [];
let count = 0;

function render() {
  count += 1;
  const slot = count % CACHED_PAGES;
  pages[slot] ??= Buffer.allocUnsafeSlow(1 << 20);
  pages[slot].fill(gzipSync(JSON.stringify({ count, at: new Date().toLocaleString('en') })));
  return createHash('sha1').update(pages[slot]).digest('hex');
}

createServer((request, response) => {
  response.end(request.url === '/work' ? render() : 'ok');
}).listen(Number(process.argv[2]), '127.0.0.1');

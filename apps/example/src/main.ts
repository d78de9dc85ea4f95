// Serves the short links, the page and the page's controls on the loopback interface.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { members } from './compose.ts'
import { open, save, startHost } from './deployment.ts'
import { newLink } from './links.ts'
import { choiceOf, fail, oneOf, port } from './options.ts'
import { render } from './page/render.ts'
import { add, click } from './router.ts'
import { killHost, swap } from './swap.ts'

type Reply = [status: number, body?: string, headers?: Record<string, string>]

const STATUS: Record<string, number> = { INVALID_ARGUMENT: 400, CONFLICT: 409 }
const HEADERS = {
  'content-type': 'text/plain; charset=utf-8',
  'content-security-policy': "default-src 'self'; img-src data:; frame-ancestors 'none'",
  'x-content-type-options': 'nosniff',
}
const read = (path: string): string => readFileSync(new URL(path, import.meta.url), 'utf8')
const ok = (type: string, body: string): Reply => [200, body, { 'content-type': type }]
const source = read('../src/compose.ts')

// Swaps, kills, restarts and the exit run one at a time. Other requests never wait for them.
let lastChange: Promise<unknown> = Promise.resolve()
const inTurn = (change: () => Promise<void>) => (lastChange = lastChange.then(change, change))

async function route(request: IncomingMessage): Promise<Reply> {
  // The Host check stops DNS rebinding, and the Origin check stops forms on other sites.
  const { host = '', origin = `http://${host}` } = request.headers
  if (!/^(127\.0\.0\.1|localhost)(:\d+)?$/.test(host) || origin !== `http://${host}`)
    return [403, 'requests must come from this page, at 127.0.0.1 or localhost']
  const { pathname, searchParams } = new URL(origin + request.url)
  const query = Object.fromEntries(searchParams)
  const [, action, name = ''] = pathname.split('/')

  switch (`${request.method} /${action}`) {
    case 'GET /go': {
      const location = await click(name)
      return location ? [302, '', { location }] : [404, 'no such link']
    }
    case 'POST /links': {
      const link = newLink(query.name || crypto.randomUUID().slice(0, 8), query.url ?? '')
      if (await add(link)) return [201, `${origin}/go/${link.name}`]
      return [409, `the name ${link.name} is taken`]
    }
    case 'POST /swap':
      return inTurn(() => swap(choiceOf(query))).then(() => [204])
    case 'POST /kill':
      return inTurn(() => killHost(oneOf('the host', name, members))).then(() => [204])
    case 'POST /restart':
      return inTurn(() => startHost(oneOf('the host', name, members))).then(() => [204])
    case 'GET /':
      return ok('text/html; charset=utf-8', await render(source))
    case 'GET /page.js':
      return ok('text/javascript', read('page.js'))
    case 'GET /page.css':
      return ok('text/css', read('page.css'))
    default:
      return [404, 'no such page']
  }
}

await open().catch(fail)
await swap({}).catch(fail)
const server = createServer((request, response) => {
  const send = ([status, body, headers]: Reply) =>
    response.writeHead(status, { ...HEADERS, ...headers }).end(body)
  route(request).then(send, (error) => send([STATUS[error.code] ?? 503, error.message]))
})
await once(server.listen(port, '127.0.0.1'), 'listening').catch(fail)
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
  process.on(signal, () => {
    server.close().closeAllConnections() // so that no write is acknowledged after the checkpoint
    inTurn(() => save().then(() => process.exit())).catch(fail)
  })
console.log(`Short links: http://127.0.0.1:${(server.address() as AddressInfo).port}`)

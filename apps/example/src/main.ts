// Serves the short links, the page and the page's controls on the loopback interface.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { members } from './compose.ts'
import { exit, killHost, open, startHost, swap } from './deployment.ts'
import { newLink } from './links.ts'
import { choiceOf, fail, oneOf, port } from './options.ts'
import { render } from './page/render.ts'
import { add, click } from './router.ts'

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

// A readers-writer lock: requests run concurrently, but a swap, a kill or the exit runs alone.
const inFlight = new Set<Promise<unknown>>()
let unlocked: Promise<unknown> = Promise.resolve()

function shared<T>(work: () => Promise<T>): Promise<T> {
  const result = unlocked.then(work)
  inFlight.add(result)
  return result.finally(() => inFlight.delete(result))
}

function exclusive(work: () => Promise<void>): Promise<void> {
  const result = Promise.allSettled([unlocked, ...inFlight]).then(work)
  unlocked = Promise.allSettled([result])
  return result
}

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
      const location = await shared(() => click(name))
      return location ? [302, '', { location }] : [404, 'no such link']
    }
    case 'POST /links': {
      const link = newLink(query.name || crypto.randomUUID().slice(0, 8), query.url ?? '')
      const isAdded = await shared(() => add(link))
      return isAdded ? [201, `${origin}/go/${link.name}`] : [409, `the name ${link.name} is taken`]
    }
    case 'POST /swap':
      return exclusive(() => swap(choiceOf(query))).then(() => [204])
    case 'POST /kill':
      return exclusive(() => killHost(oneOf('the host', name, members))).then(() => [204])
    case 'POST /restart':
      return shared(() => startHost(oneOf('the host', name, members))).then(() => [204])
    case 'GET /':
      return ok('text/html; charset=utf-8', await shared(() => render(source)))
    case 'GET /page.js':
      return ok('text/javascript', read('page.js'))
    case 'GET /page.css':
      return ok('text/css', read('page.css'))
    default:
      return [404, 'no such page']
  }
}

await open().catch(fail)
const server = createServer((request, response) => {
  const send = ([status, body, headers]: Reply) =>
    response.writeHead(status, { ...HEADERS, ...headers }).end(body)
  route(request).then(send, (error) => send([STATUS[error.code] ?? 503, error.message]))
})
await once(server.listen(port, '127.0.0.1'), 'listening').catch(fail)
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
  process.on(signal, () => void exclusive(exit).catch(fail))
console.log(`Short links: http://127.0.0.1:${(server.address() as AddressInfo).port}`)

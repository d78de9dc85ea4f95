// Serves the short links, the page and the page's controls on the loopback interface.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { addHost, killHost, removeHost, restartHost, swap } from './changes.ts'
import { add, click, list } from './client.ts'
import { forwardToHost } from './command-proxy.ts'
import { hostIds, open, record, save, usesMemory } from './deployment.ts'
import { isName, newLink } from './links.ts'
import { choiceOf, fail, oneOf, port } from './options.ts'
import { noteLink, openPicture, picture, runAction } from './picture.ts'
import { call } from './processes.ts'
import { reshard, shardCountOf } from './reshard.ts'

type Reply = [status: number, body?: string, headers?: Record<string, string>]

const STATUS: Record<string, number> = { INVALID_ARGUMENT: 400, CONFLICT: 409 }
const HEADERS = {
  'content-type': 'text/plain; charset=utf-8',
  'content-security-policy': "default-src 'self'; img-src data:; frame-ancestors 'none'",
  'x-content-type-options': 'nosniff',
}
const read = (path: string): string => readFileSync(new URL(path, import.meta.url), 'utf8')
const ok = (type: string, body: string): Reply => [200, body, { 'content-type': type }]
const json = (value: unknown): Reply => ok('application/json', JSON.stringify(value))
const source = read('../src/compose.ts')

// Changes of the cluster run one at a time. Other requests never wait for them.
let lastChange: Promise<unknown> = Promise.resolve()

function inTurn<T>(work: () => Promise<T>): Promise<T> {
  const result = lastChange.then(work, work)
  lastChange = result
  return result
}

function change<T>(label: string, work: () => Promise<T>): Promise<T> {
  return inTurn(() => runAction(label, work))
}

async function changeHost(
  verb: string,
  id: string,
  work: (id: string) => Promise<void>,
): Promise<Reply> {
  await inTurn(() => runAction(`${verb} ${oneOf('the host', id, hostIds())}`, () => work(id)))
  return [204]
}

async function route(request: IncomingMessage): Promise<Reply> {
  // The Host check stops DNS rebinding, and the Origin check stops forms on other sites.
  const { host = '', origin = `http://${host}` } = request.headers
  if (!/^(127\.0\.0\.1|localhost)(:\d+)?$/.test(host) || origin !== `http://${host}`)
    return [403, 'requests must come from this page, at 127.0.0.1 or localhost']
  const { pathname, search, searchParams } = new URL(origin + request.url)
  const query = Object.fromEntries(searchParams)
  const [, action, name = '', probe = ''] = pathname.split('/')

  switch (`${request.method} /${action}`) {
    case 'GET /go': {
      const location = isName(name) && (await click(name))
      return location ? [302, '', { location }] : [404, 'no such link']
    }
    case 'POST /links': {
      const link = newLink(query.name || crypto.randomUUID().slice(0, 8), query.url ?? '')
      if (!(await add(link))) return [409, `the name ${link.name} is taken`]
      noteLink(link)
      return [201, `${origin}/go/${link.name}`]
    }
    case 'GET /links':
      return json(await list())
    case 'POST /swap': {
      const choice = choiceOf(query)
      await change(Object.values(choice).join(' and '), () => swap(choice))
      return [204]
    }
    case 'POST /reshard': {
      const shards = shardCountOf(query.shards)
      await change(`${shards} shards`, () => reshard(shards))
      return [204]
    }
    case 'POST /kill':
      return changeHost('kill', name, killHost)
    case 'POST /restart':
      return changeHost('restart', name, restartHost)
    case 'POST /remove':
      return changeHost('remove', name, removeHost)
    case 'POST /add':
      return [201, await change('add host', addHost)]
    case 'GET /hosts': {
      const reply = await call(oneOf('the host', name, hostIds()), 'probe', `/${probe}${search}`)
      return reply
        ? [reply.status, reply.body, { 'content-type': reply.type }]
        : [404, 'no such page']
    }
    case 'GET /picture':
      return json(await picture())
    case 'GET /':
      return ok('text/html; charset=utf-8', read('../src/page/index.html'))
    case 'GET /compose.ts':
      return [200, source]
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
await openPicture().catch(fail)
const server = createServer((request, response) => {
  const send = ([status, body, headers]: Reply) =>
    response.writeHead(status, { ...HEADERS, ...headers }).end(body)
  route(request).then(send, (error) => send([STATUS[error.code] ?? 503, error.message]))
})
server.on('upgrade', (request, socket) => void forwardToHost(request, socket))
await once(server.listen(port, '127.0.0.1'), 'listening').catch(fail)
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
  process.on(signal, () => {
    server.close().closeAllConnections() // so that no write is acknowledged after the links are saved
    if (!usesMemory() && record.choice.storage !== 'memory') process.exit()
    inTurn(() => save().then(() => process.exit())).catch(fail)
  })
console.log(`Short links: http://127.0.0.1:${(server.address() as AddressInfo).port}`)

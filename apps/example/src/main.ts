// Serves the short links, the page and the page's controls on the loopback interface.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { atOnce, inTurn, schedule } from './actions.ts'
import { addHost, killHost, removeHost, restartHost, swap } from './changes.ts'
import { add, click, list, targetOf } from './client.ts'
import { forwardToHost } from './command-proxy.ts'
import { hostIds, mayUseMemory, open, save } from './deployment.ts'
import { labFile } from './lab.ts'
import { isName, newLink } from './links.ts'
import { choiceOf, fail, oneOf, port } from './options.ts'
import { noteAction, noteLink, openPicture, picture } from './picture.ts'
import { call } from './processes.ts'
import type { Queue } from './queue.ts'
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

/** The store's error names hosts and ports, but a visitor needs the remedy. */
function explain(error: Error & { code?: string }): never {
  if (!['NO_QUORUM', 'OUTCOME_UNKNOWN', 'TIMEOUT'].includes(error.code ?? '')) throw error
  const message = 'a shard did not respond; if it has no quorum, restart a host'
  throw new Error(`${message}. A write may still take effect.`, { cause: error })
}

function change<T>(when: Queue, label: string, text: string, work: () => Promise<T>): Promise<T> {
  return schedule(when, { label, text }, () => {
    noteAction(label)
    return work()
  })
}

const HOST_ACTIONS = {
  kill: { when: atOnce, doing: 'Killing', work: killHost },
  restart: { when: atOnce, doing: 'Restarting', work: restartHost },
  remove: { when: inTurn, doing: 'Removing', work: removeHost },
}

async function changeHost(verb: keyof typeof HOST_ACTIONS, id: string): Promise<Reply> {
  const { when, doing, work } = HOST_ACTIONS[verb]
  oneOf('the host', id, hostIds())
  // The host may have been removed by the time of the action's turn.
  await change(when, `${verb} ${id}`, `${doing} host ${id}`, async () =>
    work(oneOf('the host', id, hostIds())),
  )
  return [204]
}

async function route(request: IncomingMessage): Promise<Reply> {
  // The Host check stops DNS rebinding, and the Origin check stops forms on other sites.
  const { host = '', origin = `http://${host}` } = request.headers
  if (!/^(127\.0\.0\.1|localhost)(:\d+)?$/.test(host) || origin !== `http://${host}`)
    return [403, 'requests must come from this page, at 127.0.0.1 or localhost']
  if (!request.url?.startsWith('/') || !URL.canParse(origin + request.url))
    return [400, 'the request must have a valid port, and a path that begins with /']
  const { pathname, search, searchParams } = new URL(origin + request.url)
  const query = Object.fromEntries(searchParams)
  const [, action, name = '', probe = ''] = pathname.split('/')
  const isHead = request.method === 'HEAD'

  switch (`${isHead ? 'GET' : request.method} /${action}`) {
    case 'GET /go': {
      const location =
        isName(name) && (await (isHead ? targetOf(name) : click(name)).catch(explain))
      return location ? [302, '', { location }] : [404, 'no such link']
    }
    case 'POST /links': {
      const link = newLink(query.name || crypto.randomUUID().slice(0, 8), query.url ?? '')
      if (!(await add(link).catch(explain))) return [409, `the name ${link.name} is taken`]
      noteLink(link)
      return [201, `${origin}/go/${link.name}`]
    }
    case 'GET /links':
      return json(await list().catch(explain))
    case 'POST /swap': {
      const choice = choiceOf(query)
      const parts = Object.values(choice).join(' and ') || 'the chosen parts'
      await change(inTurn, parts, `Swapping to ${parts}`, () => swap(choice))
      return [204]
    }
    case 'POST /reshard': {
      const shards = shardCountOf(query.shards)
      await change(inTurn, `${shards} shards`, `Resharding to ${shards} shards`, () =>
        reshard(shards),
      )
      return [204]
    }
    case 'POST /kill':
      return changeHost('kill', name)
    case 'POST /restart':
      return changeHost('restart', name)
    case 'POST /remove':
      return changeHost('remove', name)
    case 'POST /add':
      return [201, await change(inTurn, 'add host', 'Adding a host', addHost)]
    case 'GET /hosts': {
      const reply = await call(oneOf('the host', name, hostIds()), 'probe', `/${probe}${search}`)
      return reply
        ? [reply.status, reply.body, { 'content-type': reply.type }]
        : [404, 'no such page']
    }
    case 'GET /lab': {
      if (name === '') return [302, '', { location: '/lab/index.html' }]
      const file = await labFile(name)
      return file ? ok(file.type, file.text) : [404, 'no such page']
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
  route(request)
    .then(send)
    .catch((error) => send([STATUS[error.code] ?? 503, error.message]))
})
server.on('upgrade', (request, socket) => {
  forwardToHost(request, socket).catch(() => socket.destroy())
})
await once(server.listen(port, '127.0.0.1'), 'listening').catch(fail)
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
  process.on(signal, () => {
    server.close().closeAllConnections() // so that no write is acknowledged after the links are saved
    if (!mayUseMemory()) process.exit()
    console.log('Saving the links from memory, once the running change has ended…')
    inTurn(() => save().then(() => process.exit())).catch(fail)
  })
console.log(`Short links: http://127.0.0.1:${(server.address() as AddressInfo).port}`)

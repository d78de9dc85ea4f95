// The HTTP routes of the app: short links, the page, and the page's controls.
import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { QuorateError } from '@quorate/core'
import { members, parts, ring, type Choice } from './compose.ts'
import type { Deployment } from './deployment.ts'
import { newLink } from './links.ts'

export type Reply = [status: number, body?: string, headers?: Record<string, string>]

const read = (path: string): string => readFileSync(new URL(path, import.meta.url), 'utf8')
const ok = (type: string, body: string): Reply => [200, body, { 'content-type': type }]
const source = read('../src/compose.ts')
const options = { consensus: Object.keys(parts.consensus), storage: Object.keys(parts.storage) }

export async function route(app: Deployment, request: IncomingMessage): Promise<Reply> {
  // The Host check stops DNS rebinding, and the Origin check stops forms on other sites.
  const { host = '', origin = `http://${host}` } = request.headers
  if (!/^(127\.0\.0\.1|localhost)(:\d+)?$/.test(host) || origin !== `http://${host}`)
    return [403, 'requests must come from this page, at 127.0.0.1 or localhost']
  const { pathname, searchParams } = new URL(origin + request.url)
  const query = Object.fromEntries(searchParams)
  const [, action, name = ''] = pathname.split('/')

  switch (`${request.method} /${action}`) {
    case 'GET /go': {
      const location = await app.request((cluster) => cluster.anyHost().call('click', name))
      return location ? [302, '', { location }] : [404, 'no such link']
    }
    case 'POST /links': {
      const link = newLink(query.name || randomBytes(4).toString('hex'), query.url ?? '')
      const isAdded = await app.request((cluster) => cluster.anyHost().call('add', link))
      return isAdded ? [201, `${origin}/go/${link.name}`] : [409, `the name ${link.name} is taken`]
    }
    case 'POST /swap':
      await app.swap(choiceOf(query))
      return [204]
    case 'POST /kill':
      await app.request((cluster) => cluster.kill(oneOf('the host', name, members)))
      return [204]
    case 'POST /restart':
      await app.request((cluster) => cluster.start(oneOf('the host', name, members)))
      return [204]
    case 'GET /view':
      return ok('application/json', JSON.stringify(await view(app)))
    case 'GET /':
      return ok('text/html', read('../src/page/index.html'))
    case 'GET /page.js':
      return ok('text/javascript', read('page.js'))
    case 'GET /page.css':
      return ok('text/css', read('page.css'))
    default:
      return [404, 'no such page']
  }
}

/** What the page shows. Local reads may be stale, but work without a quorum and during a swap. */
async function view(app: Deployment) {
  const { choice, status, anyHost } = app.current()
  const list = async () => anyHost().call('list', 'local')
  const [hosts, all] = await Promise.all([Promise.all(members.map(status)), list().catch(() => {})])
  const links = all?.map((link) => ({ ...link, shard: ring.shardOf(link.name) }))
  return { options, choice, previous: app.previous(), source, hosts, links }
}

export type View = Awaited<ReturnType<typeof view>>

/** Validates the parts that flags or a query string name. */
export function choiceOf(input: Record<string, string>): Partial<Choice> {
  for (const [part, name] of Object.entries(input))
    oneOf(part, name, options[oneOf('the part', part, Object.keys(options)) as keyof Choice])
  return input
}

function oneOf(what: string, value: string, allowed: string[]): string {
  if (allowed.includes(value)) return value
  throw new QuorateError('INVALID_ARGUMENT', `${what} must be ${allowed.join('|')}, got "${value}"`)
}

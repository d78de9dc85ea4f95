// Reads the flags, starts the hosts, and serves the app on the loopback interface.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { parseArgs } from 'node:util'
import { deploy } from './deployment.ts'
import { newLink } from './links.ts'
import { choiceOf, route, type Reply } from './routes.ts'

const USAGE = `Usage: npm run example -- [--consensus raft|paxos] [--storage fs|memory|sqlite]
                          [--port 7600] [--data .quorate/example]`
const STATUS: Record<string, number> = { INVALID_ARGUMENT: 400, CONFLICT: 409 }
const HEADERS = {
  'content-type': 'text/plain; charset=utf-8',
  'content-security-policy': "default-src 'self'; img-src data:; frame-ancestors 'none'",
  'x-content-type-options': 'nosniff',
}
const SAMPLES = Object.entries({
  raft: 'Raft_(algorithm)',
  paxos: 'Paxos_(computer_science)',
  ring: 'Consistent_hashing',
  wal: 'Write-ahead_logging',
  reads: 'Linearizability',
}).map(([name, article]) => newLink(name, `https://en.wikipedia.org/wiki/${article}`))

async function main(): Promise<void> {
  if (process.argv.includes('--help')) return console.log(USAGE)
  const text = { type: 'string' } as const
  const flags = parseArgs({ options: { consensus: text, storage: text, port: text, data: text } })
  const { port = '7600', data = '.quorate/example', ...wanted } = flags.values
  const app = await deploy(data, choiceOf(wanted), SAMPLES)

  const server = createServer((request, response) => {
    const send = ([status, body, headers]: Reply) =>
      response.writeHead(status, { ...HEADERS, ...headers }).end(body)
    route(app, request).then(send, (error) => send([STATUS[error.code] ?? 503, error.message]))
  })
  await once(server.listen(Number(port), '127.0.0.1'), 'listening')

  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
    process.on(signal, () => {
      if (app.current().choice.storage !== 'memory') process.exit()
      app.pause(() => process.exit()).catch(fail) // saves the links first
    })
  console.log(`Short links: http://127.0.0.1:${(server.address() as AddressInfo).port}`)
}

function fail(error: Error): never {
  console.error(`${error.message}\n\n${USAGE}`)
  process.exit(1)
}

await main().catch(fail)

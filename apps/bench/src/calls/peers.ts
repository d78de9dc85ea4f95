// The store of the comparison as a virtual object of Restate, and as a Durable Object in workerd.
import { execFileSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { onceStarted, post } from './callers.ts'
import type { System } from './side.ts'

export const PEER_VERSIONS: Readonly<Record<string, string>> = {
  '@restatedev/restate-server': '1.8.1',
  '@restatedev/restate-sdk': '1.17.2',
  workerd: '1.20261229.1',
}

/** Installs the peers without their install scripts, one of which reports usage. */
export function installPeers(directory: string): void {
  mkdirSync(directory, { recursive: true })
  writeFileSync(join(directory, 'package.json'), JSON.stringify({ dependencies: PEER_VERSIONS }))
  const args = ['install', '--ignore-scripts', '--no-audit', '--no-fund']
  execFileSync('npm', args, { cwd: directory, stdio: 'inherit' })
}

function installed(peers: string, file: string): string {
  const path = join(peers, 'node_modules', file)
  if (existsSync(path)) return path
  throw new Error(`${path} is missing: run "bench calls --install", or select --systems`)
}

export function restate(peers: string, nodes: number): System {
  return ({ directory, port }) => {
    if (Number.parseInt(process.versions.node) < 22)
      throw new Error("Restate's SDK needs Node 22 or later: run the whole suite with it")
    const server = installed(
      peers,
      `@restatedev/restate-server-linux-${process.arch}/bin/restate-server`,
    )
    const portsFrom = (first: number): number[] =>
      Array.from({ length: nodes }, (_, at) => first + at)
    const [ingress, admin, fabric] = [portsFrom(port), portsFrom(port + 3), portsFrom(port + 6)]
    const service = port + 9
    symlinkSync(join(peers, 'node_modules'), join(directory, 'node_modules'))
    writeFileSync(
      join(directory, 'service.mjs'),
      `import { createServer } from 'node:http2'
      import { createEndpointHandler, handlers, object } from '@restatedev/restate-sdk'
      const records = object({
        name: 'records',
        options: { journalRetention: 0 },
        handlers: {
          fill: async (context, record) => context.set('record', record),
          async touch(context, status) {
            const record = await context.get('record')
            context.set('record', { ...record, status, count: record.count + 1 })
            return record.count + 1
          },
          read: handlers.object.shared((context) => context.get('record')),
        },
      })
      createServer(createEndpointHandler({ services: [records] })).listen(${service}, '127.0.0.1')`,
    )
    const listener = (at: number | undefined): string =>
      `bind-address = "127.0.0.1:${at}"\nadvertised-address = "http://127.0.0.1:${at}"`
    const servers = ingress.map((_, at): [string, ...string[]] => {
      writeFileSync(
        join(directory, `n${at}.toml`),
        `node-name = "n${at}"
        base-dir = ${JSON.stringify(directory)}
        auto-provision = ${at === 0}
        default-replication = ${Math.min(nodes, 2)}
        disable-telemetry = true
        log-filter = "warn"
        listen-mode = "tcp"
        advertised-host = "127.0.0.1"
        ${listener(fabric[at])}
        [metadata-client]
        addresses = ${JSON.stringify(fabric.map((each) => `http://127.0.0.1:${each}`))}
        [admin]
        ${listener(admin[at])}
        [ingress]
        ${listener(ingress[at])}`,
      )
      return [server, '--production', '--no-logo', '--config-file', `n${at}.toml`]
    })
    const deployment = { uri: `http://127.0.0.1:${service}` }
    return {
      commands: [...servers, [process.execPath, 'service.mjs']],
      endpoints: { protocol: 'http', ports: ingress },
      deploy: () => onceStarted(() => post(`http://127.0.0.1:${admin[0]}/deployments`, deployment)),
    }
  }
}

export function workerd(peers: string): System {
  return ({ directory, port }) => {
    const arch = process.arch === 'x64' ? '64' : process.arch
    const server = installed(peers, `@cloudflare/workerd-linux-${arch}/bin/workerd`)
    writeFileSync(
      join(directory, 'worker.js'),
      `import { DurableObject } from 'cloudflare:workers'
      export class Records extends DurableObject {
        record = this.ctx.storage.kv.get('record')
        fill(record) {
          this.ctx.storage.kv.put('record', (this.record = record))
        }
        touch(status) {
          this.fill({ ...this.record, status, count: this.record.count + 1 })
          return this.record.count
        }
        read() {
          return this.record
        }
      }
      export default {
        async fetch(request, env) {
          const [key, name] = request.url.split('/').slice(-2)
          const args = name === 'read' ? [] : [await request.json()]
          return Response.json((await env.RECORDS.getByName(key)[name](...args)) ?? null)
        },
      }`,
    )
    const objects = join(directory, 'objects')
    writeFileSync(
      join(directory, 'config.capnp'),
      `using Workerd = import "/workerd/workerd.capnp";
      const config :Workerd.Config = (
        services = [
          (name = "main", worker = (
            modules = [(name = "worker.js", esModule = embed "worker.js")],
            compatibilityDate = "2026-12-01",
            durableObjectNamespaces = [(className = "Records", uniqueKey = "records", enableSql = true)],
            durableObjectStorage = (localDisk = "disk"),
            bindings = [(name = "RECORDS", durableObjectNamespace = "Records")])),
          (name = "disk", disk = (path = ${JSON.stringify(objects)}, writable = true)),
          (name = "internet", network = (allow = []))],
        sockets = [(name = "http", address = "127.0.0.1:${port}", http = (), service = "main")]);`,
    )
    // Creating a database per record takes minutes on a disk, so they are created in memory and then copied.
    const inMemory = mkdtempSync('/dev/shm/quorate-bench-')
    const cleanUp = (): void => rmSync(inMemory, { recursive: true, force: true })
    symlinkSync(inMemory, objects)
    return {
      commands: [[server, 'serve', 'config.capnp']],
      endpoints: { protocol: 'http', ports: [port] },
      afterFill() {
        unlinkSync(objects)
        cpSync(inMemory, objects, { recursive: true })
        execFileSync('sync', ['--file-system', objects])
        cleanUp()
      },
      cleanUp,
    }
  }
}

// demo: a whole cluster on this machine, one process for each host, until ctrl-C.
import { readdir, rm } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Command } from 'commander'
import { choose, consensusChoices, storageChoices } from '../../host/choices.ts'
import type { ClusterFile } from '../options/cluster-file.ts'
import { DEFAULT_DATA, readClusterFile, writeClusterFile } from '../options/cluster-file.ts'
import type { ClusterOptions } from '../../config/host-options.ts'
import { parseOrigins } from './node.ts'
import { parseFiles } from '../../config/settings.ts'
import type { DashboardProxy } from '../../dev/demo/dashboard-proxy.ts'
import { dashboardProxy } from '../../dev/demo/dashboard-proxy.ts'
import { DemoActions } from '../../dev/demo/demo-actions.ts'
import { DemoCluster } from '../../dev/demo/demo-cluster.ts'
import { HOSTS_MAX, demoFilePath, readDemoFile } from '../../dev/demo/demo-file.ts'
import { demoRoutes } from '../../dev/demo/demo-http.ts'
import { serveDemo } from '../../dev/demo/demo-control.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import { counted, printNote, printResult } from '../../output/report.ts'
import type { Lines } from '../../output/report.ts'
import { untilStopped } from '../../process/until-stopped.ts'
import { urlHost } from '../../net/address.ts'
import { withCommands } from './conversion-commands.ts'
import { withCluster } from './node.ts'
import { integer } from '../options/options.ts'

/** Between the ports for clients and those for hosts. */
const DASHBOARD_OFFSET = 99

interface DemoOptions extends ClusterOptions {
  readonly nodes: number
  readonly port: number
}

export function addDemo(program: Command): void {
  withCluster(
    program.command('demo').description('run a cluster of several processes on this machine'),
  )
    .option('--nodes <count>', 'hosts', integer(1, HOSTS_MAX), 3)
    .option('--stores <files>', 'modules that export your own custom stores', parseFiles)
    .option(
      '--store-origins <origins>',
      'origins of pages that may call custom stores',
      parseOrigins,
    )
    .option(
      '--port <port>',
      'the first client port; the console is 99 above, and peer ports are 100 above',
      integer(1_024, 65_000),
      7_401,
    )
    .action(async (given: DemoOptions) => {
      const options = {
        ...given,
        data: resolve(given.data),
        replicas: Math.min(given.replicas, given.nodes),
      }
      const stopped = untilStopped()
      choose(consensusChoices, options.consensus, '--consensus')
      choose(storageChoices, options.storage, '--storage')
      const known = await checkLayout(options)
      // In the directory of the bundled module.
      const cli = fileURLToPath(new URL('./cli.js', import.meta.url))
      const cluster = new DemoCluster({
        cli,
        options,
        layout: layoutOf(options),
        report: printNote,
      })
      await cluster.start()
      const actions = new DemoActions(cluster)
      const hosts = cluster.processes.ready
      let control: Awaited<ReturnType<typeof serveDemo>> | undefined
      let proxy: DashboardProxy | undefined
      try {
        await writeClusterFile(options.data, {
          cluster: options.cluster,
          layout: layoutOf(options),
          hosts: [
            ...hosts.map(({ id, clientAddress }) => ({ id, client: clientAddress })),
            ...known.filter(({ id }) => !hosts.some((host) => host.id === id)),
          ],
        })
        control = await serveDemo(options.data, actions).catch((error: unknown) => {
          printNote(`quorate kill, restart, pause and resume cannot be used: ${String(error)}`)
          return undefined
        })
        const origins = (): string[] => cluster.running.map((host) => host.dashboard)
        const routes = demoRoutes(actions, origins, [options.bind])
        proxy = await dashboardProxy(origins, routes, options.port + DASHBOARD_OFFSET, options.bind)
        const dashboard = proxy.origin
        printResult(options, { dashboard, data: options.data, hosts }, () =>
          introduction(
            {
              ...options,
              ...cluster.parts,
              shards: cluster.shardsOf(cluster.file),
              nodes: hosts.length,
            },
            dashboard,
          ),
        )
        await stopped
      } finally {
        await proxy?.close()
        await control?.close()
        await actions.close()
        await cluster.stop()
      }
    })
}

const KEEPS_NOTHING = '--storage memory'

/** What cannot change once a data directory holds a cluster. */
function layoutOf(options: DemoOptions): string {
  const { nodes, shards, replicas, consensus, storage } = options
  return `--nodes ${nodes} --shards ${shards} --replicas ${replicas} --consensus ${consensus} --storage ${storage}`
}

/** The hosts of the cluster in the data directory, including those that have joined it. */
async function checkLayout(options: DemoOptions): Promise<ClusterFile['hosts']> {
  const file = await readClusterFile(options.data)
  const saved = await readDemoFile(demoFilePath(options.data))
  // A swap may have moved a cluster that began in memory to disk.
  const isOnDisk = saved !== undefined && saved.storage !== 'memory'
  const layout = isOnDisk ? saved.layout : file?.layout
  if (layout === undefined) return []
  if (!isOnDisk && layout.endsWith(KEEPS_NOTHING)) {
    // If the data of a cluster is lost, its addresses are useless.
    const names = (await readdir(options.data)).filter((name) => name.endsWith('.hosts.json'))
    await Promise.all(names.map((name) => rm(join(options.data, name))))
    if (layout !== layoutOf(options)) {
      printNote(`the cluster with ${layout} kept no data: this is a new one`)
    }
    return []
  }
  if (layout !== layoutOf(options)) {
    const refusal = new CommandEnd(
      'config',
      `${options.data} holds a cluster made with ${layout}: start it with these, or choose another --data`,
    )
    if (options.storage === 'memory' || saved?.storage === 'memory') throw refusal
    const isSameSize =
      layout.split(' --consensus')[0] === layoutOf(options).split(' --consensus')[0]
    const part = layout.endsWith(options.storage) ? 'algorithm' : 'storage'
    const hint = isSameSize ? `Its console swaps the ${part} while it runs. ` : ''
    const flags = [...layout.matchAll(/--(\w+) (\w+)/g)].map(
      ([, name = '', value]) => [name, value] as const,
    )
    const skip = saved?.hasServices === true ? 'topics,blobs' : undefined
    throw withCommands(refusal, {
      data: options.data,
      source: Object.fromEntries(flags),
      client: { connect: `ws://${urlHost(options.bind)}:${options.port}/client`, skip },
      note: skip ? 'Only a swap in the console also converts topics and blobs. ' : hint,
    })
  }
  return file?.hosts ?? []
}

function introduction(options: DemoOptions, dashboard: string): Lines {
  const data = options.data === resolve(DEFAULT_DATA) ? '' : ` --data ${options.data}`
  const stays = options.storage === 'memory' ? 'the data is lost' : 'the data stays'
  const { nodes, shards, replicas } = options
  return [
    `quorate: ${counted(nodes, 'host')}, ${shards === 'auto' ? 'automatic shards' : counted(shards, 'shard')} of ${counted(replicas, 'replica')} each, ${options.consensus} over ${options.storage}`,
    '',
    `  dashboard   ${dashboard}`,
    `  lab         ${dashboard}/lab/`,
    `  data        ${options.data}`,
    '',
    `  try         npx --no quorate put greeting hello${data}`,
    `              npx --no quorate get greeting${data}`,
    `              npx --no quorate status${data}`,
    '',
    `  ctrl-C stops all of it; ${stays}.`,
  ]
}

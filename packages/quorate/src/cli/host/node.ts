// node: one host of a real cluster, in the foreground.
import type { Command } from 'commander'
import { InvalidArgumentError, Option } from 'commander'
import { checkZone } from '@quorate/cluster/internal'
import { checkId, isQuorateError } from '@quorate/core'
import { shownAddress } from '@quorate/core/internal'
import { addToClusterFile, DEFAULT_DATA } from '../options/cluster-file.ts'
import type { NodeOptions } from '../../config/host-options.ts'
import { parseFiles } from '../../config/settings.ts'
import { consensusChoices, storageChoices } from '../../host/choices.ts'
import { needsConversion } from '../../host/conversion.ts'
import { CommandEnd } from '../../process/exit-codes.ts'
import { createLogger, logLevels } from '../../output/log.ts'
import { printResult } from '../../output/report.ts'
import { isWebSocketUrl, isOrigin } from '../../net/address.ts'
import { withHostCommands } from './conversion-commands.ts'
import type { RunningHost } from './run-host.ts'
import { runHost } from './run-host.ts'
import { tuneV8 } from '../../process/tune-v8.ts'
import { untilStopped } from '../../process/until-stopped.ts'
import { SIGN_IN_TTL_MS } from '../../server/auth/sign-in.ts'
import { integer, integerOr, withOutput } from '../options/options.ts'

/** The smallest quota that `createKv` accepts. */
const QUOTA_BYTES_MIN = 1_048_576

/** Adds the options that `demo` and `node` share. */
export function withCluster(command: Command): Command {
  return withOutput(command)
    .option('--cluster <name>', "the cluster's name", 'playground')
    .option(
      '--consensus <name>',
      `the initial algorithm: ${Object.keys(consensusChoices).join(', ')}`,
      'raft',
    )
    .option('--storage <name>', `the storage: ${Object.keys(storageChoices).join(', ')}`, 'fs')
    .addOption(
      new Option(
        '--state <place>',
        'where keys and values are kept; disk holds more data than memory (default: the previous mode, initially memory)',
      ).choices(['memory', 'disk']),
    )
    .addOption(
      new Option(
        '--records <place>',
        'where the records of custom stores with perKey are kept; disk holds more than memory (default: the previous mode, initially memory)',
      ).choices(['memory', 'disk']),
    )
    .option(
      '--shards <count>',
      'number of hash shards, or auto: ranges that split and merge; "reshard" changes the number later',
      integerOr('auto', 1, 4_096),
      16,
    )
    .option('--replicas <count>', 'the initial replication factor', integer(1, 31), 3)
    .option('--data <directory>', 'the data directory', DEFAULT_DATA)
    .option('--bind <address>', 'the listen address', '127.0.0.1')
    .option(
      '--insecure',
      'serve an address other than loopback without a secret, certificates or users',
    )
    .option(
      '--hibernate-after <ms>',
      'stop the heartbeats of a shard after this long without a request; 0: never',
      integer(0, 86_400_000),
      10_000,
    )
    .option(
      '--disk-timeout <ms>',
      'stop the host if a disk write is pending for this long',
      integer(5_000, 2 ** 31 - 1),
      120_000,
    )
    .option(
      '--suspect-after <ms>',
      'mark a host suspect after this long without contact; it gets no new replicas',
      integer(0, 2 ** 31 - 1),
      500,
    )
    .option(
      '--replace-after <ms>',
      'replace a host after this long without contact; 0: never',
      integer(0, 2 ** 31 - 1),
      300_000,
    )
    .option('--moves <count>', 'maximum number of concurrent replica moves', integer(1, 64), 4)
    .option(
      '--move-rate <bytes>',
      'maximum bytes per second of all moves together (default: no limit)',
      integer(1, Number.MAX_SAFE_INTEGER),
    )
    .option('--no-leader-balance', 'do not balance leaders across hosts')
    .addOption(
      new Option(
        '--on-damage <policy>',
        'if the disk has lost entries: fetch them from other hosts, or do not start (default: repair if shards have several replicas)',
      ).choices(['halt', 'repair']),
    )
    .addOption(
      new Option('--log <level>', 'the minimum level that is logged to standard error')
        .choices([...logLevels])
        .default('warn'),
    )
}

/** Adds the options that say which host it is, and where the others are. */
export function withHost(command: Command): Command {
  command
    .option(
      '--peers <list>',
      'the other initial members: b=ws://127.0.0.1:7502,c=ws://127.0.0.1:7503',
      parsePeers,
    )
    .option(
      '--join [addresses]',
      'join a running cluster: the one in --data, or at ws://127.0.0.1:7401/client,…',
    )
    .option(
      '--advertise <host>',
      'the name or address that peers and clients connect to (default: --bind)',
    )
    .option('--rejoin', 'this host has lost its data: do not vote until a leader has readmitted it')
    .option(
      '--no-bootstrap',
      'never create a cluster on an empty disk; one or two initial members need it before their cluster grows',
    )
    .addOption(new Option('--bootstrap-quorum <members>').hideHelp())
    .option(
      '--zone <name>',
      "this host's failure domain; replicas are spread across zones (default: the previous zone, initially none)",
      parseZone,
    )
    .option(
      '--leader-zone <name>',
      'the zone whose hosts should lead; the same on every host (default: leaders are spread over all zones)',
      parseZone,
    )
    .option(
      '--shutdown-delay <ms>',
      'after SIGTERM, fail /readyz but keep serving for this long, so that load balancers can react',
      integer(0, 3_600_000),
      0,
    )
    .option('--tls-cert <file>', "this host's TLS certificate, for peers and clients")
    .option('--tls-key <file>', 'the private key of --tls-cert')
    .option('--tls-ca <file>', 'the certificate authority (CA) of hosts and clients')
    .addOption(
      new Option(
        '--client-auth <what>',
        'whether clients must present a certificate when TLS is on',
      )
        .choices(['certificate', 'none'])
        .default('certificate'),
    )
    .option(
      '--http-names <names>',
      'DNS names that HTTP clients and proxies may use, besides --advertise',
      parseHttpNames,
    )
    .option(
      '--store-origins <origins>',
      'origins of pages that may call custom stores, such as https://shop.example',
      parseOrigins,
    )
    .option(
      '--secret-file <file>',
      'the shared secret for peer authentication; during rotation one per line, the preferred secret first',
    )
    .option(
      '--admin-password-file <file>',
      'the password of the first administrator, root; it is created only if the cluster has never had users',
    )
    .option(
      '--token-file <file>',
      'an admin token for --join, if the cluster has users (default: sign in as root)',
    )
    .option(
      '--connections-per-address <count>',
      'maximum client connections from one IP address; raise it behind a proxy',
      integer(1, 10_000),
      1_000,
    )
    .option(
      '--sign-in-ttl <ms>',
      'how long a sign-in lasts before the client must authenticate again',
      integer(1_000, 2 ** 31 - 1),
      SIGN_IN_TTL_MS,
    )
    .option(
      '--no-lock',
      'do not lock the data directory; a second process that opens it corrupts it',
    )
    .option(
      '--watch-history <bytes>',
      'maximum bytes of watch history that each replica keeps in memory (default: 4194304)',
      integer(0, Number.MAX_SAFE_INTEGER),
    )
    .option(
      '--quota-bytes <bytes>',
      'maximum bytes of data on this host, from 1048576; 0: no quota (default: derived from the memory limits)',
      quota(),
    )
    .option('--blobs', 'store blobs and serve them over HTTP; set it on every host')
    .option('--redis <port>', 'the Redis port; 0: any free port', integer(0, 65_535))
    .option(
      '--redis-slots',
      'shard keys by Redis slot, so that cluster clients reach leaders directly; fixed when the cluster is created',
    )
    .option(
      '--redis-password-file <file>',
      'the Redis password; required on a non-loopback address without client certificates',
    )
    .option(
      '--stores <files>',
      'modules that export custom stores; repeat it or separate them with commas, and set it on every host',
      parseFiles,
    )
    .option('--topics', 'enable topics; set it on every host')
    .option(
      '--topic-hosts <names>',
      'limit topics to these hosts (default: every host that enables topics)',
      parseNames,
    )
  return withEndUsers(command)
}

function withEndUsers(command: Command): Command {
  return command
    .option(
      '--end-users-port <port>',
      'the end-user port, which serves only custom stores; 0: any free port',
      integer(0, 65_535),
    )
    .option(
      '--end-users-module <file>',
      'a module that exports authenticate, and optionally allowIndex and limits',
    )
    .option('--end-users-bind <address>', 'listen address of the end-user port (default: --bind)')
    .option(
      '--end-users-origins <origins>',
      'origins of pages that may use the end-user port',
      parseOrigins,
    )
    .option(
      '--end-users-stores <names>',
      'the stores that end users may call; required with several stores',
      (text) => text.split(',').map((name) => name.trim()),
    )
    .option('--end-users-tls-cert <file>', 'the certificate of the end-user port')
    .option('--end-users-tls-key <file>', 'the private key of the end-user port')
    .option(
      '--end-users-per-address <count>',
      'maximum end-user connections from one IP address (default: 1000 with TLS, otherwise 10000)',
      integer(1, 10_000),
    )
}

export function addNode(program: Command): void {
  const description = 'run one host of a cluster, configured by flags only'
  const command = withHost(
    withCluster(program.command('node').description(description))
      .requiredOption('--id <name>', "this host's name")
      .option(
        '--peer-port <port>',
        'the peer port (default with --join: a free one)',
        integer(0, 65_535),
      )
      .option(
        '--client-port <port>',
        'the client port, which also serves the console (default with --join: a free one)',
        integer(0, 65_535),
      ),
  )
  // For `quorate chaos`, which starts the proxy.
  command.addOption(new Option('--peer-proxy <address>').hideHelp())
  // For `quorate demo`, which closes the client port during a swap.
  command.addOption(new Option('--demo-gate <state>').hideHelp())
  command.action((options: NodeOptions) => {
    if (options.join !== undefined && options.peers !== undefined)
      throw new CommandEnd(
        'usage',
        'with --join the cluster provides the addresses of its hosts: omit --peers',
      )
    return runNode(command, options)
  })
}

/** Runs a host until it has to stop. */
export async function runNode(command: Command, options: NodeOptions): Promise<void> {
  const logger = createLogger(options.log, { host: options.id })
  const stopped = untilStopped()
  // Other commands end with their output; a host outlives its log collector.
  process.stdout.removeAllListeners('error').on('error', () => {})
  let reload = (): void => {}
  // A host in a terminal ends with it, unless it has something to read again. The signal can come during a long
  // start, and systemd does not restart a service that it has ended.
  if (
    command.name() === 'serve' ||
    options.tlsCert !== undefined ||
    options.secretFile !== undefined
  )
    process.on('SIGHUP', () => reload())
  const isGiven = (name: string): boolean =>
    !['default', undefined].includes(command.getOptionValueSource(name))
  // Without a quorum of the shard map, joining takes a minute to fail.
  const stopping = new AbortController()
  const abort = (): void => stopping.abort()
  stopped.then(abort, abort)
  let host: RunningHost
  try {
    host = await runHost(options, logger, { isGiven, signal: stopping.signal })
  } catch (error) {
    if (isQuorateError(error, 'ABORTED')) return
    throw needsConversion(error) ? await withHostCommands(error, options, isGiven) : error
  }
  // The host logs why it keeps its previous credentials.
  reload = () => void host.reload().catch(() => {})
  const { clientAddress, dashboard, redisAddress: redis, endUsersAddress: endUsers } = host
  if (options.peers === undefined)
    await addToClusterFile(options.data, { id: options.id, client: clientAddress }).catch(
      (error: unknown) => logger.warn({ error }, 'commands need --connect to reach this host'),
    )
  printResult(
    options,
    { id: options.id, clientAddress, dashboard, redis, endUsers, pid: process.pid },
    () =>
      `host ${options.id} accepts clients at ${clientAddress}, dashboard ${dashboard}${redis === undefined ? '' : `, Redis clients at ${redis}`}${endUsers === undefined ? '' : `, end users at ${endUsers}`}`,
  )
  // After the start, because a changed flag invalidates Node's cache of compiled modules.
  tuneV8()
  process.send?.({ type: 'ready', clientAddress, dashboard })
  const failure = await Promise.race([stopped.then(() => closeHost(host, options)), host.failed])
  if (failure === undefined) return
  // What fails now fails for the same reason.
  await closeHost(host, options).catch(() => undefined)
  throw await host.failed
}

/** Once the storage is closed, a socket that is still open must not keep the process. */
async function closeHost(host: RunningHost, { shutdownDelay = 0 }: NodeOptions): Promise<void> {
  try {
    await host.close({ signal: AbortSignal.timeout(shutdownDelay + 5_000) })
  } finally {
    setTimeout(() => process.exit(), 1_000).unref()
  }
}

function parseZone(text: string): string {
  checkZone(text)
  return text
}

/** Parses a quota in bytes, or 0 for none. */
function quota(): ReturnType<typeof integer> {
  const parseBytes = integer(0, Number.MAX_SAFE_INTEGER)
  const parse = (text: string): number => {
    const bytes = parseBytes(text)
    if (bytes === 0 || bytes >= QUOTA_BYTES_MIN) return bytes
    throw new InvalidArgumentError(`It must be at least ${QUOTA_BYTES_MIN}, or 0 for no quota.`)
  }
  return Object.assign(parse, { bounds: parseBytes.bounds })
}

/** Parses names that are separated by commas or spaces. Of a URL, only the name counts. */
function parseHttpNames(text: string): readonly string[] {
  const names = text.match(/[^\s,]+/g) ?? []
  return names.map((name) => name.replace(/^https?:\/\//, '').replace(/(:\d+)?\/?$/, ''))
}

export function parseOrigins(text: string): readonly string[] {
  const origins = text.match(/[^\s,]+/g) ?? []
  if (origins.every(isOrigin)) return origins
  throw new InvalidArgumentError(
    'Each must be an origin without a path, such as https://shop.example.',
  )
}

/** Parses `a,b,c`. */
function parseNames(text: string): readonly string[] {
  const names = text.split(',').map((name) => name.trim())
  for (const name of names) checkId(name, "a host's name in --topic-hosts")
  return [...new Set(names)]
}

/** Parses `b=ws://…,c=ws://…`. */
export function parsePeers(text: string): Readonly<Record<string, string>> {
  const peers = new Map<string, string>()
  for (const item of text.split(',').filter((part) => part.trim() !== '')) {
    const [id = '', address = ''] = item.split(/=(.*)/s).map((part) => part.trim())
    if (!isWebSocketUrl(address)) {
      // A comma in a password splits it between two items.
      const shown = JSON.stringify(shownAddress(text.includes('@') ? text : item))
      throw new CommandEnd('usage', `--peers takes b=ws://127.0.0.1:7502,…; got ${shown}`)
    }
    checkId(id, "a host's name in --peers")
    if (peers.has(id)) throw new CommandEnd('usage', `--peers names ${id} twice`)
    peers.set(id, address)
  }
  return Object.fromEntries(peers)
}

// The settings of a host: from its options if it founds the cluster, from a running cluster if it
// joins; and in both cases from its own files.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { ManagedOptions } from '@quorate/kv'
import { checkId, compareIds } from '@quorate/core'
import { choose, storageChoices } from '../../host/choices.ts'
import { CommandEnd, exitOf } from '../../process/exit-codes.ts'
import { isWildcard, urlHost } from '../../net/address.ts'
import { readCredentials } from '../../tls/credentials.ts'
import type { HostSettings, RunningHost } from '../../host/run-host.ts'
import { authorizationOf } from '../options/authorization.ts'
import { addToClusterFile, clientAddresses } from '../options/cluster-file.ts'
import type { ClusterOptions, NodeOptions } from '../../config/host-options.ts'
import type { ClusterPlan, ExpectedPlan, HostFile } from '../../membership/host-table.ts'
import {
  checkExpected,
  hostFilePath,
  readHostFile,
  withAddresses,
} from '../../membership/host-table.ts'
import { askToJoin, joinPlacement } from '../../membership/join.ts'
import { checkPort, freePort } from '../../net/ports.ts'

const NEVER_MS = Number.MAX_SAFE_INTEGER

/** The settings of a founding host, which follow from its options. */
export async function foundingHost(options: NodeOptions): Promise<HostSettings> {
  const { id, peers, peerPort, clientPort } = options
  if (peers === undefined) {
    throw new CommandEnd(
      'usage',
      'name the other hosts with --peers, or join a cluster with --join',
    )
  }
  if (peerPort === undefined || clientPort === undefined) {
    throw new CommandEnd('usage', 'a host with --peers needs --peer-port and --client-port')
  }
  checkId(id, '--id')
  // In memory nothing was kept that these addresses could belong to.
  const isNew = options.storage === 'memory' && options.rejoin !== true
  const file = isNew ? undefined : await readHostFile(hostFilePath(options.data, id))
  checkPresent(id, file)
  const given = { [id]: ownAddress(options, peerPort), ...peers }
  const { cluster, consensus, shards, replicas } = options
  const plan: ClusterPlan = {
    cluster,
    consensus,
    shards,
    replicas,
    redisSlots: options.redisSlots || undefined,
    members: Object.keys(given).sort(compareIds),
  }
  const hosts = withAddresses(file?.hosts ?? [], given)
  return { ...common(options), plan, before: file?.plan, hosts, peerPort, clientPort }
}

/** The settings of a host that comes into a cluster, or has come before. */
export async function joiningHost(
  options: NodeOptions,
  isGiven: (option: string) => boolean,
): Promise<HostSettings> {
  const { id } = options
  if (options.peers !== undefined) {
    throw new CommandEnd(
      'usage',
      'with --join the cluster provides the addresses of its hosts: omit --peers',
    )
  }
  if (isWildcard(options.bind) && options.advertise === undefined) {
    throw new CommandEnd(
      'usage',
      'set --advertise to the name or address under which other hosts reach this one',
    )
  }
  checkId(id, '--id')
  const path = hostFilePath(options.data, id)
  const file = await readHostFile(path)
  checkPresent(id, file)
  choose(storageChoices, options.storage, '--storage')
  // A known host may find its own process on these ports; the lock of its data then reports it.
  if (file === undefined) await checkPortsFree(options)
  const peerPort = options.peerPort || file?.peerPort || (await freePort(options.bind))
  const clientPort = options.clientPort || file?.clientPort || (await freePort(options.bind))
  const peer = ownAddress(options, peerPort)
  const expected = expectedOf(options, isGiven)
  const fresh = options.storage === 'memory' || !existsSync(join(options.data, id))
  const rejoin = options.rejoin === true
  const known = file?.hosts.find((entry) => entry.id === id)?.peer === peer
  if (known && fresh && !rejoin) {
    throw new CommandEnd(
      'config',
      `host ${id} belongs to the cluster, but its data is missing: if it is lost for good, add --rejoin`,
    )
  }
  const { tls } = await readCredentials(options)
  const authorization = await authorizationOf({ tokenFile: options.tokenFile })
  const answer = await clientAddresses(
    options.join === true ? undefined : options.join,
    options.data,
  )
    .then((addresses) =>
      askToJoin(addresses, { id, peer, fresh, rejoin, expected }, { ...tls, authorization }),
    )
    .catch((error: unknown) => {
      // The other hosts may be starting too: the file of a known host suffices.
      if (file === undefined || !known || rejoin || exitOf(error) !== 'unavailable') throw error
      return file
    })
  const { plan, hosts } = answer
  checkExpected(expected, plan)
  return { ...common(options), plan, hosts, peerPort, clientPort }
}

/** Lets a new host get replicas, and adds it to the file for clients on this machine. */
export async function takePart(host: RunningHost, options: NodeOptions): Promise<void> {
  const { id, data } = options
  await joinPlacement(host.kv, id)
  await addToClusterFile(data, { id, client: host.clientAddress })
}

/** The store's options. */
function managedOptions(options: ClusterOptions): ManagedOptions {
  return {
    suspectAfterMs: options.suspectAfter,
    replaceAfterMs: options.replaceAfter === 0 ? NEVER_MS : options.replaceAfter,
    movesMax: options.moves,
    moveBytesPerSecond: options.moveRate,
    balanceLeaders: options.leaderBalance,
  }
}

function common(
  options: NodeOptions,
): Pick<
  HostSettings,
  | 'id'
  | 'bind'
  | 'advertise'
  | 'data'
  | 'storage'
  | 'onDamage'
  | 'hibernateAfterMs'
  | 'managed'
  | 'rejoin'
  | 'credentials'
  | 'clientAuth'
  | 'redis'
  | 'topics'
  | 'signInTtlMs'
  | 'httpNames'
  | 'connectionsPerAddressMax'
  | 'lock'
  | 'watchHistory'
> {
  const { id, bind, advertise = bind, data, storage, onDamage, rejoin } = options
  const { hibernateAfter: hibernateAfterMs, lock, watchHistory } = options
  const { connectionsPerAddress: connectionsPerAddressMax } = options
  const managed = managedOptions(options)
  const { secretFile, tlsCert, tlsKey, tlsCa, clientAuth, httpNames } = options
  const credentials = { secretFile, tlsCert, tlsKey, tlsCa }
  const { redis: port, redisPasswordFile: passwordFile } = options
  const redis = port === undefined ? undefined : { port, passwordFile }
  const topics = options.topics === true ? { hosts: options.topicHosts } : undefined
  const served = { redis, topics, signInTtlMs: options.signInTtl }
  const secured = { credentials, clientAuth, httpNames, ...served, connectionsPerAddressMax }
  const kept = { id, bind, advertise, data, storage, onDamage, rejoin, lock, watchHistory }
  return { ...kept, ...secured, hibernateAfterMs, managed }
}

/** Empty if only other hosts know it. */
function ownAddress({ bind, advertise, tlsCert }: NodeOptions, port: number): string {
  if (advertise === undefined && isWildcard(bind)) return ''
  return `${tlsCert === undefined ? 'ws' : 'wss'}://${urlHost(advertise ?? bind)}:${port}`
}

function checkPresent(id: string, file: HostFile | undefined): void {
  if (file?.hosts.find((entry) => entry.id === id)?.gone !== true) return
  throw new CommandEnd('config', `host ${id} has left the cluster: its name cannot be used again`)
}

/** Options on the command line must match the cluster. */
function expectedOf(options: NodeOptions, isGiven: (option: string) => boolean): ExpectedPlan {
  const names = ['cluster', 'consensus', 'shards', 'replicas', 'redisSlots'] as const
  return Object.fromEntries(names.filter(isGiven).map((name) => [name, options[name]]))
}

/** The cluster reserves a name at the first request: check everything else before. */
async function checkPortsFree({ bind, peerPort, clientPort }: NodeOptions): Promise<void> {
  const another = (option: string): string =>
    `stop the program that uses it, or choose another one with ${option}`
  if (peerPort) await checkPort(peerPort, bind, another('--peer-port'))
  if (clientPort) await checkPort(clientPort, bind, another('--client-port'))
}

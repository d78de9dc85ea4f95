// What a store is opened with. The names are a table too, so that a misspelt one is refused.
import type { BlobsOptions } from '@quorate/blobs'
import type { StoreDefinition } from '@quorate/cluster'
import type {
  ClientListener,
  ConsensusFactory,
  HostStorage,
  NodeId,
  Partitioner,
  Transport,
} from '@quorate/core'
import type { KvOptions } from '@quorate/kv'
import type { ClusterLogOptions } from '@quorate/log'
import type { HostOptions } from '@quorate/runtime'

/** The option `http` of `openStore`. */
export interface StoreHttpOptions {
  /** The address that the client port is bound to, such as `0.0.0.0`. Default: this host's in `peers`, or `127.0.0.1`. */
  readonly bind?: string | undefined
  /** Host names that requests may use, besides IP addresses, `localhost` and this host's name in `peers`. */
  readonly names?: readonly string[] | undefined
}

/** Options of `openStore`. */
export interface StoreOptions {
  /**
   * The directory for the data; each host has its own below it. Beside `storage`, it holds everything but the logs:
   * peer addresses, on-disk state, topics and blobs.
   */
  readonly data?: string | undefined
  /**
   * Where this host keeps keys and values; both choices are durable. `'disk'` holds more data than memory, and needs
   * `data` and the optional dependency `classic-level`. A change converts the host at its start, and hosts may differ.
   * Default: as at the last start, and `'memory'` for a new host.
   */
  readonly state?: 'memory' | 'disk' | undefined
  /** This host's name, one of those in `peers`. Default, without `peers`: `'a'`. */
  readonly id?: NodeId | undefined
  /**
   * The hosts of a cluster by name, this one among them, each with the URL where the others reach it:
   * `{ a: 'ws://10.0.0.1:7001', … }`. The same in every process. Default: this host alone.
   */
  readonly peers?: Readonly<Record<NodeId, string>> | undefined
  /**
   * Adds this host to a running store: where hosts of it serve programs (their `clients`), such as
   * `'ws://10.0.0.1:7002'`. `peers` then needs this host alone. Harmless at later starts. It needs `data`,
   * which keeps the addresses of the others, or a `storage` that does not outlive the process.
   */
  readonly join?: string | readonly string[] | undefined
  /** The token of an admin, which `join` needs where the store has users; not for later starts. Default: none. */
  readonly joinToken?: string | undefined
  /**
   * A secret that all hosts share, at least 16 bytes. Without it, every program that reaches this host's port
   * and knows the names can act as a host.
   */
  readonly secret?: string | Uint8Array | undefined
  /**
   * Where programs elsewhere connect, and hosts that join: a port, on the address that `peers` has for this host
   * or else on this machine's own. Or a listener such as `webSocketListener({ port, tls })`, for programs alone.
   * Default: nowhere.
   */
  readonly clients?: number | ClientListener | undefined
  /**
   * Serves the HTTP API, the dashboard, `/livez`, `/readyz` and `/metrics` on the port `clients`, which then defaults
   * to 7401. Default `false`.
   */
  readonly http?: boolean | StoreHttpOptions | undefined
  /**
   * Opens a blob store as `store.blobs`, with its blocks below `data`. Set it on every host. An object holds options of
   * `createBlobs`. Default `false`.
   */
  readonly blobs?: boolean | Partial<Omit<BlobsOptions, 'host' | 'kv' | 'signal'>> | undefined
  /**
   * Opens topics as `store.topics`, with their records below `data`, and serves them at `/topics` of the port `clients`.
   * Set it on every host. An object holds options of `createLog`. Default `false`.
   */
  readonly topics?:
    | boolean
    | Partial<
        Pick<
          ClusterLogOptions,
          'directory' | 'maintenanceMs' | 'snapshots' | 'bufferBytes' | 'replicasMax'
        >
      >
    | undefined
  /** The custom stores to run, from `defineStore`. Set it on every host. Call them with `store.use`. Default: none. */
  readonly stores?: readonly StoreDefinition[] | undefined
  /** The origins of pages that may use `connectStore`, such as `https://shop.example`. Default: none. */
  readonly storeOrigins?: readonly string[] | undefined
  /**
   * A number of hash shards, or `'auto'`: sorted ranges that start as one shard, and split and merge by size and load.
   * Fixed when the store is created. Default 16. Not together with `partitioner`.
   */
  readonly shards?: number | 'auto' | undefined
  /**
   * Replicas of each shard, as far as there are hosts. Default 3, or 1 without `peers`. Fixed once there is a second
   * host. Not together with `partitioner`.
   */
  readonly replicas?: number | undefined
  /**
   * This host's failure domain, such as `eu-west-1a`. With three zones, replicas move until the store survives the loss of any
   * one. Default: as at the last start, initially none.
   */
  readonly zone?: string | undefined
  /** Declares that this host has lost its data. Rarely needed: a host with an empty disk asks its peers. Default `false`. */
  readonly rejoin?: boolean | undefined
  /**
   * The most data on this host, in bytes; at the quota, writes that add data fail with `NO_SPACE`. `Infinity`: no quota.
   * Default: derived from the heap and container limits, as for `createKv`.
   */
  readonly quotaBytes?: number | undefined
  /** The algorithm, the same on every host. Default `raft()`. */
  readonly consensus?: ConsensusFactory | undefined
  /** The storage of logs. Once used with `data`, it opens only with that directory. Default `fsStorage`, below `data`. */
  readonly storage?: HostStorage | undefined
  /**
   * How hosts reach each other. A cluster also needs `peers`, whose addresses may then have any scheme.
   * Default `webSockets`, to the hosts in `peers`.
   */
  readonly transport?: Transport | undefined
  /** Places keys on shards and shards on hosts. Default `hashRing`, over the hosts in `peers`. */
  readonly partitioner?: Partitioner | undefined
  /** Further options of `createHost`: `cluster`, `logger`, `metrics`, `limits` … Without a `logger`, errors and capacity warnings go to standard error. */
  readonly host?: Omit<HostOptions, 'id' | 'transport' | 'storage' | 'rejoin'> | undefined
  /** Further options of `createKv`. Default `{ managed: {} }`: the store places its shards itself. */
  readonly kv?: Omit<KvOptions, 'host' | 'consensus' | 'partitioner' | 'rejoin'> | undefined
}

/** Every name that there is. */
export const STORE_OPTIONS: Readonly<Record<keyof StoreOptions, true>> = {
  data: true,
  state: true,
  id: true,
  peers: true,
  join: true,
  joinToken: true,
  secret: true,
  clients: true,
  http: true,
  blobs: true,
  topics: true,
  stores: true,
  storeOrigins: true,
  shards: true,
  replicas: true,
  zone: true,
  rejoin: true,
  quotaBytes: true,
  consensus: true,
  storage: true,
  transport: true,
  partitioner: true,
  host: true,
  kv: true,
}

// What a store is opened with. The names are a table too, so that a misspelt one is refused.
import type { BlobsOptions } from '@quorate/blobs'
import type { BackupSchedule, OperatedProcess, StoreDefinition } from '@quorate/cluster'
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
import type { EndUsersOptions } from './end-user-options.ts'

/** Settings of the HTTP server, for the option `http` of `openStore`. */
export interface StoreHttpOptions {
  /**
   * Listen address of the client port, such as `0.0.0.0`.
   *
   * @defaultValue the option `bind`
   */
  readonly bind?: string | undefined
  /** Host names that requests may use, besides IP addresses, `localhost` and this host's name in `peers`. */
  readonly names?: readonly string[] | undefined
}

/** The certificates of a host, as PEM data. */
export interface StoreCertificates {
  /** The CA certificates of hosts and clients. */
  readonly ca: string | Uint8Array
  /** This host's certificate, followed by any intermediate certificates. */
  readonly cert: string | Uint8Array
  /** The unencrypted private key of `cert`. */
  readonly key: string | Uint8Array
}

/**
 * The option `tls` of `openStore`: either three files, or `ca`, `cert` and `key` as PEM data.
 *
 * Files are reloaded every ten seconds. Renew PEM data with `store.reload({ tls })`.
 */
export interface StoreTlsOptions extends Partial<StoreCertificates> {
  /** Path of the CA certificates of hosts and clients. */
  readonly caFile?: string | undefined
  /** Path of this host's certificate. */
  readonly certFile?: string | undefined
  /** Path of the certificate's private key. */
  readonly keyFile?: string | undefined
  /**
   * Whether clients must present a certificate from the CA. Probes never need one.
   *
   * @defaultValue `'certificate'`
   */
  readonly clientAuth?: 'certificate' | 'none' | undefined
}

/** Options of `store.reload`. */
export interface StoreReloadOptions {
  /** New certificates, for a store that was opened with PEM data. */
  readonly tls?: StoreCertificates | undefined
}

/** The option `redis` of `openStore`. */
export interface StoreRedisOptions {
  /** The Redis port; 0 chooses a free port. */
  readonly port: number
  /** The Redis password, required on a non-loopback address without client certificates. */
  readonly password?: string | undefined
}

/**
 * Options of `openStore`.
 *
 * @example
 * ```ts
 * // Host a of three. The other processes pass id 'b' and 'c'.
 * const store = await openStore({
 *   data: './data',
 *   id: 'a',
 *   peers: {
 *     a: 'ws://10.0.0.1:7400',
 *     b: 'ws://10.0.0.2:7400',
 *     c: 'ws://10.0.0.3:7400',
 *   },
 *   secret,
 *   clients: 7401,
 *   adminPassword: process.env.ADMIN_PASSWORD,
 * })
 * ```
 */
export interface StoreOptions {
  /**
   * Data directory, in which each host uses a subdirectory.
   *
   * Required unless `storage` is set. With `storage`, the directory holds everything but the logs:
   * peer addresses, on-disk state, topics and blobs.
   */
  readonly data?: string | undefined
  /**
   * Whether this host keeps keys and values in memory or on disk.
   *
   * Both choices are durable. `'disk'` holds more data, and needs `data` and the optional
   * dependency `classic-level`. Changing the option converts the host when it starts. Hosts may
   * differ.
   *
   * @defaultValue the value at the last start; `'memory'` for a new host
   */
  readonly state?: 'memory' | 'disk' | undefined
  /**
   * Whether this host keeps the records of its `stores` with `perKey` in memory or on disk.
   *
   * Both choices are durable. `'disk'` holds more records and restarts faster, and needs `data` and
   * the optional dependency `classic-level`. Changing the option converts the host when it starts.
   * Hosts may differ.
   *
   * @defaultValue the value at the last start with such a store; `'memory'` for a new host
   */
  readonly records?: 'memory' | 'disk' | undefined
  /**
   * This host's name, which must be a key of `peers`.
   *
   * @defaultValue `'a'` without `peers`
   */
  readonly id?: NodeId | undefined
  /**
   * Peer address of every host, including this host, by name.
   *
   * Pass the same value in every process, such as `{ a: 'ws://10.0.0.1:7400', … }`.
   *
   * @defaultValue a single host
   */
  readonly peers?: Readonly<Record<NodeId, string>> | undefined
  /**
   * Client addresses of a running cluster to join, such as `'ws://10.0.0.1:7401'`.
   *
   * `peers` then needs only this host. Keep the option at later starts, so that an empty disk joins too.
   *
   * Requires `data`, which stores the addresses of the other hosts, or a `storage` that does not
   * outlive the process.
   */
  readonly join?: string | readonly string[] | undefined
  /** Admin token for `join`, required at the first start if the store has users and `adminPassword` is not set. */
  readonly joinToken?: string | undefined
  /**
   * Shared secret for peer authentication, at least 16 bytes.
   *
   * A peer port on an address other than loopback needs a secret, `tls` or `insecure`.
   */
  readonly secret?: string | Uint8Array | undefined
  /**
   * Path of a file with the shared secret, in place of `secret`.
   *
   * The file is reloaded every ten seconds. During a rotation it has one secret per line, the
   * preferred secret first.
   */
  readonly secretFile?: string | undefined
  /**
   * Certificates for mutual TLS on the peer port, the client port and the Redis port.
   *
   * The certificate must name `id` and `host.cluster`, which defaults to `quorate`. Addresses in
   * `peers` and `join` are dialed as `wss://`. A custom `transport` needs its own certificates.
   *
   * @defaultValue no TLS
   */
  readonly tls?: StoreTlsOptions | undefined
  /**
   * Password of the first administrator, `root`, at least 8 characters.
   *
   * The user is created only if the cluster has never had users, and every client must then sign in.
   * A host that joins without a `joinToken` signs in with this password.
   *
   * @defaultValue No user is created.
   */
  readonly adminPassword?: string | undefined
  /**
   * Lets the peer port and the client port serve a network without credentials.
   *
   * Any program that reaches a port can then read and change all data. A secret, certificates and
   * users still apply if they exist.
   *
   * @defaultValue `false`
   */
  readonly insecure?: boolean | undefined
  /**
   * Listen address of all ports, such as `0.0.0.0` in a container.
   *
   * @defaultValue this host's address in `peers`, or `127.0.0.1`
   */
  readonly bind?: string | undefined
  /**
   * The DNS name or IP address that clients connect to.
   *
   * @defaultValue this host's address in `peers`, or `bind`
   */
  readonly advertise?: string | undefined
  /**
   * Client port, or a listener for clients.
   *
   * A port serves keys, topics, custom stores and hosts that `join`. A listener, such as
   * `webSocketListener({ port, origins })`, serves only keys.
   *
   * On an address other than loopback, a port needs users, client certificates or `insecure`.
   *
   * @defaultValue none; 7401 with `http`
   */
  readonly clients?: number | ClientListener | undefined
  /**
   * Serves the HTTP API, the console, `/livez`, `/readyz` and `/metrics` on the client port.
   *
   * `clients` then defaults to 7401.
   *
   * @defaultValue `false`
   */
  readonly http?: boolean | StoreHttpOptions | undefined
  /**
   * Maximum number of client connections from one IP address. Raise it behind a proxy.
   *
   * @defaultValue 1000
   */
  readonly connectionsPerAddressMax?: number | undefined
  /**
   * How long a sign-in lasts before the client must authenticate again, in milliseconds.
   *
   * @defaultValue 12 hours
   */
  readonly signInTtlMs?: number | undefined
  /**
   * How long `close` keeps serving while `/readyz` fails, so that load balancers can react.
   *
   * @defaultValue 0
   */
  readonly shutdownDelayMs?: number | undefined
  /**
   * Node's `process`. Pass it unless your program handles signals itself.
   *
   * `SIGTERM` and `SIGINT` then close the store, and the process exits with 0. After a failure, it
   * exits with 1. A second signal ends the process at once. Unhandled rejections are logged.
   *
   * @defaultValue No signal is handled, and the process keeps running.
   */
  readonly process?: OperatedProcess | undefined
  /**
   * Whether to log unhandled promise rejections, instead of letting them end the process.
   *
   * If a command forgets an `await`, one call can otherwise end the leader, and
   * its retry the next leader. It applies to all rejections of the process, until the store has closed.
   *
   * @defaultValue `true` with `process`
   */
  readonly logUnhandledRejections?: boolean | undefined
  /**
   * Takes a backup in each period, on one host of the cluster. Pass it on every host.
   *
   * A new cluster takes no backup while it is empty. Its first follows one period after its first data, or
   * 30 minutes if that is sooner. Failures are logged, and retried.
   *
   * @defaultValue no backups
   */
  readonly backup?: BackupSchedule | undefined
  /**
   * Serves custom stores to the users of your application, on a separate port.
   *
   * @defaultValue no end-user port
   */
  readonly endUsers?: EndUsersOptions | undefined
  /**
   * Serves Redis clients, with the certificates and users of the client port.
   *
   * @defaultValue no Redis port
   */
  readonly redis?: StoreRedisOptions | undefined
  /**
   * Shards keys by Redis slot, so that cluster clients reach leaders directly.
   *
   * The option is fixed when the store is created, and needs a number of `shards`.
   *
   * @defaultValue `false`
   */
  readonly redisSlots?: boolean | undefined
  /** Aborts an `openStore` that waits for the cluster. It has no effect on an open store. */
  readonly signal?: AbortSignal | undefined
  /**
   * Enables the blob store `store.blobs`, with its blocks under `data`.
   *
   * Set the option on every host, to `true` or to options of `createBlobs`.
   *
   * @defaultValue `false`
   */
  readonly blobs?: boolean | Partial<Omit<BlobsOptions, 'host' | 'kv' | 'signal'>> | undefined
  /**
   * Enables `store.topics`, with the records under `data`.
   *
   * Set the option on every host, to `true` or to options of `createLog`. Remote clients connect to
   * `/topics` on the client port.
   *
   * @defaultValue `false`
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
  /**
   * Custom stores to run, from `defineStore`.
   *
   * List the stores on every host, and call them through `store.use`.
   *
   * @defaultValue none
   */
  readonly stores?: readonly StoreDefinition[] | undefined
  /**
   * The origins of pages that may use `connectStore`, such as `https://shop.example`.
   *
   * @defaultValue none
   */
  readonly storeOrigins?: readonly string[] | undefined
  /**
   * Number of hash shards, or `'auto'` for sorted ranges.
   *
   * Sorted ranges start as one shard, and split and merge by size and load. The option cannot be
   * combined with `partitioner`. `kv.admin.reshard` changes the number of hash shards; the store
   * then opens with the old or the new number.
   *
   * @defaultValue 16
   */
  readonly shards?: number | 'auto' | undefined
  /**
   * Initial number of replicas of each shard, at most one per host.
   *
   * The option is fixed once there is a second host; use `kv.admin.setReplicas` from then on.
   * Cannot be combined with `partitioner`.
   *
   * @defaultValue 3; 1 without `peers`
   */
  readonly replicas?: number | undefined
  /**
   * This host's failure domain, such as `eu-west-1a`.
   *
   * With three zones, replicas move until the store survives the loss of any zone.
   *
   * @defaultValue the value at the last start; none for a new host
   */
  readonly zone?: string | undefined
  /**
   * The zone whose hosts should lead all groups, so that calls do not wait for a distant leader.
   *
   * Pass the same value on every host. Other zones lead while this zone is down, and in groups that
   * have no replica in it. While hosts prefer different zones, leaders stay where they are.
   *
   * @defaultValue No preference.
   */
  readonly leaderZone?: string | undefined
  /**
   * Declares that this host has lost its data.
   *
   * Rarely needed: a host with an empty disk asks its peers.
   *
   * @defaultValue `false`
   */
  readonly rejoin?: boolean | undefined
  /**
   * Maximum size of the data on this host, in bytes.
   *
   * At the quota, writes that add data fail with `NO_SPACE`. `Infinity` disables the quota.
   *
   * @defaultValue derived from the heap and container limits, as for `createKv`
   */
  readonly quotaBytes?: number | undefined
  /** @hidden */
  readonly strictHelpers?: true | undefined
  /**
   * Consensus algorithm of a new store, which must be the same on every host.
   *
   * `kv.admin.setConsensus` changes a running store between Raft and Paxos, and keeps the timeouts of
   * this option. Afterwards, the option may name either algorithm.
   *
   * @defaultValue `raft()`
   */
  readonly consensus?: ConsensusFactory | undefined
  /**
   * Storage for the consensus logs.
   *
   * Once used with `data`, the storage opens only with that directory.
   *
   * @defaultValue `fsStorage`, under `data`
   */
  readonly storage?: HostStorage | undefined
  /**
   * Transport between hosts.
   *
   * A cluster still needs `peers`, whose addresses may then have any scheme.
   *
   * @defaultValue `webSockets`, to the hosts in `peers`
   */
  readonly transport?: Transport | undefined
  /**
   * Places keys on shards and shards on hosts.
   *
   * @defaultValue `hashRing`, over the hosts in `peers`
   */
  readonly partitioner?: Partitioner | undefined
  /**
   * Options for `createHost`, such as `cluster`, `logger`, `metrics` and `limits`.
   *
   * Without a `logger`, errors and capacity warnings go to standard error.
   */
  readonly host?: Omit<HostOptions, 'id' | 'transport' | 'storage' | 'rejoin'> | undefined
  /**
   * Options for `createKv`, such as `history` and `bootstrap`.
   *
   * @defaultValue `{ managed: {} }`, which enables automatic shard placement
   */
  readonly kv?: Omit<KvOptions, 'host' | 'consensus' | 'partitioner' | 'rejoin'> | undefined
}

/** Every name that there is. */
export const STORE_OPTIONS: Readonly<Record<keyof StoreOptions, true>> = {
  data: true,
  state: true,
  records: true,
  id: true,
  peers: true,
  join: true,
  joinToken: true,
  secret: true,
  secretFile: true,
  tls: true,
  adminPassword: true,
  insecure: true,
  bind: true,
  advertise: true,
  clients: true,
  http: true,
  connectionsPerAddressMax: true,
  signInTtlMs: true,
  shutdownDelayMs: true,
  process: true,
  logUnhandledRejections: true,
  backup: true,
  endUsers: true,
  redis: true,
  redisSlots: true,
  signal: true,
  blobs: true,
  topics: true,
  stores: true,
  storeOrigins: true,
  shards: true,
  replicas: true,
  zone: true,
  leaderZone: true,
  rejoin: true,
  quotaBytes: true,
  strictHelpers: true,
  consensus: true,
  storage: true,
  transport: true,
  partitioner: true,
  host: true,
  kv: true,
}

// The command-line options of hosts: of all hosts for `demo`, of one for `node`.
import type { LogLevel } from '../output/log.ts'
import type { ClientAuth } from '../server/auth/access.ts'
import type { CredentialFiles } from '../tls/credentials.ts'
import type { OutputOptions } from '../output/report.ts'

/** Options of commands that start hosts. */
export interface ClusterOptions extends OutputOptions {
  readonly cluster: string
  readonly consensus: string
  readonly storage: string
  readonly state?: 'memory' | 'disk'
  readonly records?: 'memory' | 'disk'
  readonly shards: number | 'auto'
  readonly replicas: number
  readonly data: string
  readonly bind: string
  readonly insecure?: boolean
  readonly hibernateAfter: number
  readonly log: LogLevel
  readonly diskTimeout?: number
  readonly suspectAfter: number
  readonly replaceAfter: number
  readonly moves: number
  readonly moveRate?: number
  readonly leaderBalance: boolean
  readonly stores?: readonly string[]
  /** The origins of pages that may call custom stores. */
  readonly storeOrigins?: readonly string[]
  readonly onDamage?: 'halt' | 'repair'
}

/** Options of one host. */
export interface NodeOptions extends ClusterOptions, CredentialFiles {
  readonly id: string
  readonly peers?: Readonly<Record<string, string>> | undefined
  readonly join?: string | true | undefined
  readonly peerPort?: number
  readonly clientPort?: number
  readonly advertise?: string
  readonly zone?: string
  readonly leaderZone?: string
  readonly shutdownDelay?: number
  readonly peerProxy?: string
  readonly demoGate?: string
  readonly rejoin?: true
  readonly bootstrap?: boolean
  readonly bootstrapQuorum?: string
  readonly clientAuth?: ClientAuth
  readonly adminPasswordFile?: string
  /** From `QUORATE_ADMIN_PASSWORD`; `adminPasswordFile` takes precedence. */
  readonly adminPassword?: string | undefined
  /** From `QUORATE_SECRET`; `secretFile` takes precedence. */
  readonly secret?: string | undefined
  readonly connectionsPerAddress?: number
  readonly lock?: boolean
  readonly quotaBytes?: number
  readonly watchHistory?: number
  readonly blobs?: boolean
  readonly endUsersPort?: number
  readonly endUsersModule?: string
  readonly endUsersBind?: string
  readonly endUsersOrigins?: readonly string[]
  readonly endUsersStores?: readonly string[]
  readonly endUsersTlsCert?: string
  readonly endUsersTlsKey?: string
  readonly endUsersPerAddress?: number
  readonly redis?: number
  readonly redisSlots?: boolean
  readonly redisPasswordFile?: string
  readonly httpNames?: readonly string[]
  readonly tokenFile?: string
  readonly signInTtl?: number
  readonly topics?: boolean
  readonly topicHosts?: readonly string[]
}

// Runs a host from flags: chooses its parts by name, and starts it as `openStore` does.
import { join } from 'node:path'
import type { AbortOptions, Logger } from '@quorate/core'
import { QuorateError, defined, isQuorateError } from '@quorate/core'
import { warnOfWildcard } from '@quorate/core/internal'
import type { HostedKv } from '@quorate/kv'
import type { NodeOptions } from '../../config/host-options.ts'
import { invalid } from '../../host/checks.ts'
import { choose, consensusChoices, storageChoices } from '../../host/choices.ts'
import type { ServingStore } from '../../host/store-handle.ts'
import { storeOf } from '../../host/store-handle.ts'
import { startHost } from '../../host/start-host.ts'
import type { PartFactories } from '../../host/start-options.ts'
import { urlHost } from '../../net/address.ts'
import { translateFlags } from './translate-flags.ts'

/** A host of the command. */
export interface RunningHost extends Pick<
  ServingStore,
  'host' | 'redisAddress' | 'endUsersAddress' | 'reload' | 'close'
> {
  readonly kv: HostedKv
  readonly clientAddress: string
  readonly dashboard: string
  /** Resolves with what was thrown, which decides the exit code, once the host has stopped permanently. */
  readonly failed: Promise<unknown>
}

interface RunOptions extends AbortOptions {
  /** Whether the user has set a flag. Default: all of them. */
  readonly isGiven?: (name: string) => boolean
}

/**
 * Starts a host.
 *
 * @throws QuorateError `PORT_IN_USE`, `INVALID_OPTIONS`, `STORAGE_LOCKED`, `CLUSTER_MISMATCH`,
 * `STORAGE_ALGORITHM_MISMATCH`, `STORAGE_CORRUPT`
 */
export async function runHost(
  flags: NodeOptions,
  logger: Logger,
  { isGiven = () => true, signal }: RunOptions = {},
): Promise<RunningHost> {
  const { bind, advertise = bind, data, id, lock, stores = [] } = flags
  const options = {
    ...(await translateFlags(flags, isGiven)),
    parts: chosenParts(flags),
    host: { logger, diskTimeoutMs: flags.diskTimeout },
    logUnhandledRejections: stores.length > 0,
    signal,
  }
  if (lock === false)
    logger.warn(
      { directory: join(data, id) },
      'the data is not locked, as "lock" is false: if a second process uses it, such as another container, acknowledged writes are lost',
    )
  warnOfWildcard(logger, '--advertise', flags.advertise)
  const started = await startHost(options).catch((error: unknown) => {
    throw withFlagNames(error)
  })
  const { kv, failure } = started
  const store = storeOf(started, options)
  const clientAddress = defined(store.clientAddress, 'the command has a client port')
  // A certificate is valid only for the advertised name.
  const origin = options.tls ? `https://${urlHost(advertise)}` : `http://${urlHost(bind)}`
  const dashboard = `${origin}:${started.clients?.port}`
  return { ...store, kv, clientAddress, dashboard, failed: store.failed.then(() => failure.cause) }
}

/** The transport's refusal of an open peer port names the options of programs. */
function withFlagNames(error: unknown): unknown {
  if (!isQuorateError(error) || error.details['reason'] !== 'no-credentials') return error
  const { code, details } = error
  const message = `the peer port on ${String(details['address'])} needs credentials: set --secret-file or --tls-cert on all hosts, or --insecure (QUORATE_INSECURE=true) on a private network and to upgrade a cluster that has neither`
  return new QuorateError(code, message, { details })
}

/** A wrong name is reported here, before a file is created or the cluster is asked. */
function chosenParts(flags: NodeOptions): PartFactories {
  const storageOf = choose(storageChoices, flags.storage, '--storage')
  choose(consensusChoices, flags.consensus, '--consensus')
  if (flags.storage === 'sqlite' && (flags.lock === false || flags.onDamage === 'repair'))
    throw invalid(
      '--storage sqlite always locks its data and halts on damage: omit --no-lock and --on-damage repair',
    )
  return {
    consensus: (name) =>
      choose(consensusChoices, name, '--consensus')({ hibernateAfterMs: flags.hibernateAfter }),
    storage: (choice) =>
      storageOf({ ...choice, lock: flags.lock, onDamage: flags.onDamage ?? choice.onDamage }),
  }
}

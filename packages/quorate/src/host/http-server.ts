// Composes the HTTP server of a host, for `quorate serve` and for `openStore({ http: true })`.
import { endKeepAlive } from '../net/close-http.ts'
import type { ClientAuth } from '../server/auth/access.ts'
import { accessRule, clientTls } from '../server/auth/access.ts'
import type { SignIn } from '../server/auth/sign-in.ts'
import { openConsole } from '../server/console/console.ts'
import type { Recorder } from '../server/console/recorder.ts'
import { createHttp } from '../server/http/http.ts'
import type { HostMetrics } from '../server/monitor/metrics.ts'
import { markShuttingDown, readinessOf } from '../server/monitor/readiness.ts'
import type { Certificates } from '../tls/credentials.ts'
import type { HostParts } from './start-host.ts'

interface HttpSettings {
  readonly signIn: SignIn
  readonly measured: HostMetrics
  /** Host names that are accepted without TLS. */
  readonly names: readonly string[]
  /** The storage's name on the dashboard. */
  readonly storage: string
  readonly tls?: Certificates | undefined
  readonly clientAuth?: ClientAuth | undefined
}

/** The API, dashboard, probes and metrics. The server does not listen yet. */
export function hostHttp(
  { host, kv, blobs, consensus, layout, directory, topics, stores, open, failure }: HostParts,
  { signIn, measured, names, storage, tls, clientAuth = 'none' }: HttpSettings,
): ReturnType<typeof createHttp> & { readonly recorder: Recorder; announceShutdown(): void } {
  const choice = { consensus: layout?.plan.consensus ?? consensus.name, storage }
  const { close, recorder, ...forConsole } = openConsole({
    host,
    kv,
    topics,
    activity: measured.activity,
    ...choice,
  })
  open.push({ close })
  const context = {
    kv,
    blobs,
    stores: stores.hosted,
    directory,
    signIn,
    access: accessRule(tls, clientAuth),
    names: names.map((name) => name.toLowerCase()),
    ...forConsole,
    monitor: {
      readiness: () => readinessOf(kv).evaluate(),
      failure: () => failure.error,
      metrics: () => measured.text(host, kv, directory),
    },
  }
  const server = createHttp(context, tls && clientTls(tls, clientAuth))
  const announceShutdown = (): void => {
    markShuttingDown(kv)
    endKeepAlive(server)
  }
  return Object.assign(server, { recorder, announceShutdown })
}

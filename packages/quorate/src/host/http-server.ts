// Composes the HTTP server of a host, for `quorate serve` and for `openStore({ http: true })`.
import type { TlsOptions } from 'node:tls'
import { metricsRenderer } from '@quorate/cluster/internal'
import type { Access } from '../server/auth/access.ts'
import type { SignIn } from '../server/auth/sign-in.ts'
import { openConsole } from '../server/console/console.ts'
import type { Recorder } from '../server/console/recorder.ts'
import { createHttp } from '../server/http/http.ts'
import type { HostMetrics } from '../server/monitor/metrics.ts'
import { operatedOf, readinessOf } from '../server/monitor/readiness.ts'
import type { HostParts } from './host-parts.ts'

interface HttpSettings {
  readonly signIn: SignIn
  readonly measured: HostMetrics
  /** Host names that are accepted without TLS. */
  readonly names: readonly string[]
  /** The storage's name on the dashboard. */
  readonly storage: string
  readonly replaceAfterMs: number | undefined
  readonly tls: TlsOptions | undefined
  readonly access: Access
}

/** The API, dashboard, probes and metrics. The server does not listen yet. */
export function hostHttp(
  { host, kv, blobs, consensus, layout, directory, topics, stores, open, failure }: HostParts,
  { signIn, measured, names, storage, replaceAfterMs, tls, access }: HttpSettings,
): ReturnType<typeof createHttp> & { readonly recorder: Recorder } {
  const choice = { consensus: layout?.plan.consensus ?? consensus.name, storage }
  const { close, recorder, ...forConsole } = openConsole({
    host,
    kv,
    topics,
    activity: measured.activity,
    replaceAfterMs,
    ...choice,
  })
  open.push({ close })
  const context = {
    kv,
    blobs,
    stores: stores.hosted,
    directory,
    signIn,
    access,
    names: names.map((name) => name.toLowerCase()),
    ...forConsole,
    monitor: {
      readiness: () => readinessOf(kv).evaluate(),
      failure: () => failure.error,
      metrics: metricsRenderer(operatedOf(kv), measured.served),
    },
  }
  return Object.assign(createHttp(context, tls), { recorder })
}

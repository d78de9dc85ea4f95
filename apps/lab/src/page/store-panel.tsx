// One store of the page: the checker's verdict, the figures and charts of its clients, its ring and its table.
import type { JSX } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import type { Verdict } from '../engine/judge.ts'
import type { LoadState } from '../engine/load.ts'
import { Charts } from './charts.tsx'
import { Grid } from './grid.tsx'
import { Foldable, Select } from './controls.tsx'
import { Logs } from './logs.tsx'
import { nameOf } from './names.ts'
import { SpaceTime } from './space-time.tsx'
import { Legend, Ring } from './ring.tsx'
import type { Shown } from './session.ts'
import { Shares } from './shares.tsx'
import { WORDS } from './words.ts'

const SYNOD_PURPOSES = { ...WORDS.en.purposes, election: 'phase 1', replication: 'phase 2' }

const VERDICTS: Readonly<Record<Verdict['state'], string>> = {
  linearizable: 'Linearizable so far',
  violated: 'Not linearizable',
  undecided: 'Not decided',
  stopped: 'The run has stopped:',
}

/** A verdict, with the operations that it rests on. */
export function Checked({ verdict, name }: { verdict: Verdict; name: string }): JSX.Element {
  const { state, why, picture } = verdict
  return (
    <div class={`verdict ${state}`} data-verdict={state}>
      <p role="status" aria-label={`Verdict on ${name}`}>
        <b>{VERDICTS[state]}</b> {why}
      </p>
      {picture !== undefined && (
        <details>
          <summary>The operations that contradict each other</summary>
          {/* As an image, nothing in it can run or load. */}
          <img alt={why ?? ''} src={`data:image/svg+xml,${encodeURIComponent(picture)}`} />
        </details>
      )}
    </div>
  )
}

function milliseconds(ms: number | undefined): string {
  return ms === undefined ? '–' : `${ms < 10 ? ms.toFixed(1) : ms.toFixed(0)} ms`
}

function Figures({ load, operations }: { load: LoadState; operations: number }): JSX.Element {
  const figures: readonly (readonly [string, string])[] = [
    ['answers/s', load.perSecond.toFixed(0)],
    ['median', milliseconds(load.medianMs)],
    ['p99', milliseconds(load.p99Ms)],
    ['failed', String(load.failed)],
    ['unknown', String(load.unknown)],
    ['checked', String(operations)],
  ]
  return (
    <dl class="figures">
      {figures.map(([what, value]) => (
        <div key={what}>
          <dt>{what}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  )
}

/** The shard that has had the most writes. */
function longestLog({ shards }: Shown['state']): number {
  const lengths = shards.map(({ replicas }) => replicas[0]?.lastIndex ?? 0)
  return lengths.indexOf(Math.max(...lengths))
}

function ShardDetails({ shown }: { shown: Shown }): JSX.Element {
  const { state } = shown
  const [chosen, choose] = useState(() => String(longestLog(state)))
  const shard = Math.min(Number(chosen), state.shards.length - 1)
  const options = Object.fromEntries(state.shards.map((_, at) => [at, String(at)]))
  return (
    <>
      <div class="fields">
        <Select label="Of shard" value={String(shard)} set={choose} options={options} />
        <Logs state={state} shard={shard} words={WORDS.en} />
        <small>The last two digits of each index. Filled: committed. Outlined: only stored.</small>
      </div>
      <SpaceTime shown={shown} shard={shard} />
    </>
  )
}

/** One of all stores. */
export function StorePanel({ shown, all }: { shown: Shown; all: readonly Shown[] }): JSX.Element {
  const { lab, state, verdict } = shown
  const { consensus } = lab.settings
  const name = nameOf(lab.settings)
  const still = useMemo(
    () => (
      <>
        <Figures load={state.load} operations={verdict.operations} />
        <Charts shown={shown} all={all} />
        <Grid state={state} consensus={consensus} />
        <Foldable title="Logs and space-time diagram">
          <ShardDetails shown={shown} />
        </Foldable>
      </>
    ),
    [shown],
  )
  const shares = useMemo(() => <Shares state={state} words={WORDS.en} />, [shown])
  return (
    <section class="store" aria-label={name} data-consensus={consensus}>
      <h2>{name}</h2>
      <Checked verdict={verdict} name={name} />
      <div class="picture">
        <figure>
          <Ring state={state} flights={lab.flights()} nowMs={lab.nowMs} />
          <Legend purposes={consensus === 'synod' ? SYNOD_PURPOSES : WORDS.en.purposes} />
        </figure>
        {shares}
      </div>
      {still}
    </section>
  )
}

// Compares stores that all stay running and take turns in short slices. A shared machine changes its speed within a
// run, so each ratio is taken within one round, and reported with its range over the rounds.
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { checkInteger } from '@quorate/core/internal'
import type { LoopResult } from './durable-puts/load.ts'
import { median, round } from './record.ts'

/** Starts a store with its data in an empty directory. */
export type Start<Store> = (directory: string) => Promise<Store>

/** Starts all stores, calls `measure`, then stops them and deletes their data. */
export async function withStores<Store extends { stop(): Promise<unknown> }>(
  starts: readonly Start<Store>[],
  parent: string | undefined,
  measure: (stores: readonly Store[]) => Promise<void>,
): Promise<void> {
  const root = await mkdtemp(join(parent ?? tmpdir(), 'quorate-bench-'))
  const stores: Store[] = []
  try {
    for (const start of starts) stores.push(await start(await mkdtemp(join(root, 'store-'))))
    await measure(stores)
  } finally {
    await Promise.all(stores.map((store) => store.stop()))
    await rm(root, { recursive: true, force: true })
  }
}

/** The slices of each side. Every other round runs backwards, because a store's background work slows the next slice. */
export async function alternate<Side, Slice>(
  sides: readonly Side[],
  rounds: number,
  run: (side: Side) => Promise<Slice>,
): Promise<Slice[][]> {
  checkInteger('--rounds', rounds, 1)
  const all = sides.map((side) => ({ side, slices: [] as Slice[] }))
  for (let turn = 0; turn < rounds; turn++) {
    for (const { side, slices } of turn % 2 === 0 ? all : all.toReversed())
      slices.push(await run(side))
  }
  return all.map(({ slices }) => slices)
}

/** The median ratio to a peer within a round, followed by the lowest and the highest, as in `1.2 (0.9 to 1.4)`. */
export function ratio<Figure extends string>(
  own: readonly Record<NoInfer<Figure>, number>[],
  peer: readonly Record<NoInfer<Figure>, number>[],
  figure: Figure,
): string {
  const ratios = own.map((slice, turn) => slice[figure] / peer[turn]![figure])
  return `${round(median(ratios))} (${round(Math.min(...ratios))} to ${round(Math.max(...ratios))})`
}

/** Like {@link ratio}, but with the lower and upper quartile. The extremes of many short slices show only the longest pause. */
export function quartiles<Figure extends string>(
  own: readonly Record<NoInfer<Figure>, number>[],
  peer: readonly Record<NoInfer<Figure>, number>[],
  figure: Figure,
): string {
  const ratios = own.map((slice, turn) => slice[figure] / peer[turn]![figure]).sort((a, b) => a - b)
  const at = (share: number): number => round(ratios[Math.round(share * (ratios.length - 1))]!)
  return `${at(0.5)} (${at(0.25)} to ${at(0.75)})`
}

/** The medians of a store's slices, and its ratios to a peer, if there is one. */
export function summarise(
  own: readonly LoopResult[],
  peer: readonly LoopResult[] | undefined,
): object {
  const of = (figure: keyof LoopResult): number => round(median(own.map((slice) => slice[figure])))
  const medians = {
    clients: own[0]?.clients,
    perSecond: of('perSecond'),
    p50Ms: of('p50Ms'),
    p99Ms: of('p99Ms'),
  }
  if (peer === undefined || peer === own) return medians
  return {
    ...medians,
    throughputRatio: ratio(own, peer, 'perSecond'),
    p99Ratio: ratio(own, peer, 'p99Ms'),
  }
}

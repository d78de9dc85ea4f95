// The random choices of a schedule, and its counts of the cases that it has reached.
import type { Random } from '@quorate/core'

export function pick<const T>(random: Random, choices: readonly T[]): T {
  return choices[random.below(choices.length)]!
}

export function shuffled<T>(random: Random, items: readonly T[]): T[] {
  const left = [...items]
  return items.map(() => left.splice(random.below(left.length), 1)[0]!)
}

export type Count = (reached: string) => void

export function codeOf(error: unknown): string | undefined {
  return (error as { code?: string }).code
}

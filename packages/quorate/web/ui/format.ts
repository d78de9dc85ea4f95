// Numbers, sizes, durations and keys as the console writes them.
import { PART_NAMES } from '../../src/dev/demo/part-names.ts'
import type { Bytes } from '../../src/server/console/view.ts'

const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB']

/** Whole numbers from 100 on, otherwise three significant digits. */
export function figure(value: number): string {
  return (value >= 100 ? Math.round(value) : Number(value.toPrecision(3))).toLocaleString('en')
}

export function counted(count: number, noun: string): string {
  return `${figure(count)} ${noun}${count === 1 ? '' : 's'}`
}

export function size(bytes: number): string {
  const unit = Math.min(UNITS.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10))
  return `${figure(bytes / 1_024 ** unit)}\u00a0${UNITS[unit]}`
}

export function percent(share: number): string {
  return share > 0 && share < 0.01 ? '<1%' : `${Math.floor(100 * share)}%`
}

export function duration(ms: number): string {
  const units = [
    ['d', 86_400_000],
    ['h', 3_600_000],
    ['min', 60_000],
  ] as const
  const [name, unitMs] = units.find(([, each]) => ms >= 2 * each) ?? ['s', 1_000]
  return `${Math.round(ms / unitMs)}\u00a0${name}`
}

/** The local time, with the date unless that is today. */
export function moment(atMs: number): string {
  const date = new Date(atMs)
  const day =
    date.toDateString() === new Date().toDateString() ? '' : `${date.toLocaleDateString('en-CA')} `
  return day + date.toLocaleTimeString('en-GB')
}

/** One line, with control characters and binary data escaped. */
export function printable(bytes: Bytes): string {
  const escaped = (character: string): string => {
    const code = character.charCodeAt(0).toString(16)
    return code.length > 2 ? `\\u${code.padStart(4, '0')}` : `\\x${code.padStart(2, '0')}`
  }
  return typeof bytes === 'string'
    ? bytes.replaceAll(/[\p{Cc}\p{Bidi_Control}]/gu, escaped)
    : atob(bytes.base64).replaceAll(/[^ -~]/g, escaped)
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}

/** The display name of an algorithm or a storage. */
export function partName(name: string): string {
  return PART_NAMES.consensus[name] ?? PART_NAMES.storage[name] ?? name
}

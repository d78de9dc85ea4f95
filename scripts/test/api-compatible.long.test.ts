// What the check of released exports calls a break, and what it lets pass.
import { expect, it, onTestFinished, vi } from 'vitest'
import { breaks, releasedSurface, surfaceOf } from '../checks/api-compatible.mjs'
import { RELEASES, hasReleases } from '../release/releases.mjs'
import { root } from '../setup.mjs'

const surface = (
  text: string,
): { entries: Record<string, string>; files: Map<string, string> } => ({
  entries: { it: 'it/index.d.ts' },
  files: new Map([['it/index.d.ts', text]]),
})

it('programs for a release may get more, and have to give no more', () => {
  const released = surface(`
    /** Options. */
    export interface Options { readonly size: number }
    export interface Box { open(): string }
    export declare function make(options: Options): Box
    export declare function more(options: Options): Box
    export declare function close(box: Box): void`)
  const now = surface(`
    export interface Choices { readonly size: number }
    export interface Box { open(): string; shut(): void }
    export declare function make(options: Choices & { readonly colour: string }): Box
    export declare function more(options: Choices & { readonly colour?: string }): Box`)
  const found = breaks(released, now)
  expect(found).toHaveLength(3)
  for (const name of ["member 'Options'", "'colour' is missing", "'close' does not exist"])
    expect(found.join('\n')).toContain(name)
})

it('the result of each overload may gain optional members, but no required ones', () => {
  const released = surface(`
    export interface Box { open(): string }
    export declare function first(size: number): Promise<Box>
    export declare function first(size: string): Promise<Box>
    export declare const generic: <T>(content: T) => { box: Box; content: T }
    export declare function optional(size: number): Box
    export declare function overloaded(size: number): Box`)
  const now = surface(`
    export interface Box { open(): string }
    export declare function first(size: number): Promise<Box & { shut(): void }>
    export declare function first(size: string): Promise<Box>
    export declare const generic: <T>(content: T) => { box: Box & { shut(): void }; content: T }
    export declare function optional(size: number | string): Box & { shut?(): void }
    export declare function overloaded(size: number): Box
    export declare function overloaded(size: string): string`)
  expect(breaks(released, now)).toEqual([])
  expect(breaks(released, now, true)).toEqual([
    expect.stringMatching(/^it, the result of first: .*'shut' is missing/s),
    expect.stringMatching(/^it, the result of generic: .*'shut' is missing/s),
  ])
})

// A shallow clone has no release to compare with.
it.skipIf(!hasReleases())(
  'reports a removed export, and the released programs that need it',
  () => {
    const released = releasedSurface(RELEASES[0])
    const now = surfaceOf(root)
    const index = released.entries.quorate as string
    now.files.set(index, String(now.files.get(index)).replace('{ openStore }', '{}'))
    const found = breaks({ ...released, entries: { quorate: index } }, now)
    expect(found.filter((text) => text.startsWith('quorate:'))).toEqual([
      expect.stringContaining("quorate: Property 'openStore' does not exist"),
    ])
    expect(found).toContainEqual(expect.stringMatching(/orders.host\.ts: .*'openStore'/))
  },
)

it('a release missing from git history fails in CI, and is skipped with a warning elsewhere', () => {
  const warn = vi.spyOn(console, 'warn').mockImplementation(() => {})
  onTestFinished(() => {
    warn.mockRestore()
    vi.unstubAllEnvs()
  })
  const missing = ['1'.repeat(40)]
  vi.stubEnv('QUORATE_REQUIRE_TOOLS', '1')
  expect(() => hasReleases(missing)).toThrow('git fetch --unshallow')
  vi.stubEnv('QUORATE_REQUIRE_TOOLS', undefined)
  expect(hasReleases(missing)).toBe(false)
  expect(warn).toHaveBeenCalledWith(expect.stringContaining('git fetch --unshallow'))
})

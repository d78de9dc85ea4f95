// `.ci/run --resume` carries over only results that passed, and that no later change can affect.
import { execFileSync } from 'node:child_process'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { temporaryDirectory } from '../../tests/support/src/system/temporary-directory.ts'
import { describe, expect, it } from 'vitest'
import { carriedOver } from '../ci/carry-over.mjs'
import type { Result } from '../ci/carry-over.mjs'
import { addResults, beginRun, endRun, readResults } from '../ci/run-record.mjs'

const PLAIN = 'packages/ring/test/balance.long.test.ts'
const OTHER = 'packages/raft/test/conformance.long.test.ts'
const GUIDE = 'tests/integration/test/docs/limits-page.long.test.ts'
const TIDY = 'scripts/test/tidy.long.test.ts'

const passed = (group: string, name: string): Result => ({ group, name, passed: 1, failed: 0 })
const failed = (group: string, name: string): Result => ({ group, name, passed: 0, failed: 1 })
const ended = (group: string): Result => ({ group, name: '*', passed: 0, failed: 0 })
const namesOf = (results: Result[]): string[] =>
  results.map(({ name }) => name).filter((name) => name !== '*')

const GREEN = [
  ...[PLAIN, OTHER, GUIDE, TIDY].map((file) => passed('tests', file)),
  passed('gates', 'lint'),
  passed('docs', 'site'),
  passed('packaging', 'packing'),
  ...['gates', 'docs', 'packaging'].map(ended),
]

describe('what is carried over', () => {
  it.each([
    [PLAIN, [OTHER, GUIDE, 'site', 'packing']],
    ['docs/reference/limits.md', [PLAIN, OTHER]],
    ['packages/ring/src/index.ts', []],
    ['tests/support/src/time/eventually.ts', []],
    ['packages/raft/test/testdata/notes.md', []],
    ['packages/create-quorate/templates/notes/README.md', []],
    ['.ci/run', []],
  ])('after a change of %s: %j', (path, names) => {
    expect(namesOf(carriedOver(GREEN, [{ path, isDeleted: false }]))).toEqual(names)
  })

  it('nothing after a deletion', () => {
    expect(
      carriedOver(GREEN, [{ path: 'packages/ring/test/gone.test.ts', isDeleted: true }]),
    ).toEqual([])
  })

  it('no failed test file, but the others of its run', () => {
    expect(namesOf(carriedOver([failed('tests', PLAIN), passed('tests', OTHER)], []))).toEqual([
      OTHER,
    ])
  })

  it('no file of a run that failed outside its tests', () => {
    expect(carriedOver([passed('tests', PLAIN), failed('tests', '*')], [])).toEqual([])
  })

  it('no gate of a stage that failed or did not end', () => {
    const results = [
      passed('gates', 'lint'),
      failed('gates', 'types'),
      ended('gates'),
      passed('docs', 'site'),
    ]
    expect(carriedOver(results, [])).toEqual([])
  })
})

/** A repository with a recorded run. */
function recorded(results: Result[] = GREEN) {
  const { path } = temporaryDirectory()
  const record = join(path, 'results')
  const git = (...args: string[]): string =>
    execFileSync(
      'git',
      [
        '-c',
        'user.name=a',
        '-c',
        'user.email=a@example.com',
        '-c',
        'commit.gpgSign=false',
        ...args,
      ],
      { cwd: path, encoding: 'utf8', stdio: 'pipe' },
    )
  const write = (file: string, text: string): void => {
    mkdirSync(dirname(join(path, file)), { recursive: true })
    writeFileSync(join(path, file), text)
  }
  const commit = (): void => void (git('add', '--all'), git('commit', '--message=change'))
  const begin = (resumes = true, settings = 'long'): string[] => {
    beginRun(record, { settings, resumes })
    return namesOf(readResults(record))
  }
  git('init')
  write('.gitignore', '/results/')
  write('source.ts', 'first')
  commit()
  begin(false)
  addResults(record, results)
  return { path, record, git, write, commit, begin }
}

describe('a resumed run', () => {
  it('keeps every result if nothing has changed, and a run without the option keeps none', () => {
    const { begin } = recorded()
    expect(begin()).toEqual(namesOf(GREEN))
    expect(begin(false)).toEqual([])
  })

  it('sees a commit, and keeps the remaining results when it is resumed again', () => {
    const { write, commit, begin } = recorded()
    write('README.md', 'text')
    commit()
    expect([begin(), begin()]).toEqual([
      [PLAIN, OTHER],
      [PLAIN, OTHER],
    ])
  })

  it.each(['source.ts', 'untracked.ts'])(
    'sees the uncommitted %s, and does not stage it',
    (file) => {
      const { write, begin, git } = recorded()
      write(file, 'second')
      expect(begin()).toEqual([])
      expect(git('diff', '--cached')).toBe('')
    },
  )

  it('sees an edit during the run that was undone afterwards', () => {
    const { record, write, begin } = recorded()
    write('source.ts', 'second')
    endRun(record)
    write('source.ts', 'first')
    expect(begin()).toEqual([])
  })

  it('keeps nothing of a run with other settings', () => {
    expect(recorded().begin(true, 'all')).toEqual([])
  })

  it.each(['.git', 'results/run.json'])('keeps nothing without %s', (lost) => {
    const { path, begin } = recorded()
    rmSync(join(path, lost), { recursive: true })
    expect(begin()).toEqual([])
  })

  it('names a failure that passes without a change that affects it', () => {
    const { record, write, begin } = recorded([failed('tests', PLAIN), failed('tests', OTHER)])
    write(OTHER, 'fixed')
    begin()
    addResults(record, [passed('tests', PLAIN), passed('tests', OTHER)])
    expect(endRun(record)).toEqual([PLAIN])
  })
})

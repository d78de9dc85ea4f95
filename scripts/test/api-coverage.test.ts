// The checks that keep every public symbol within reach, although the indexes list only some.
import { expect, it } from 'vitest'
import { groupProblems, unreachablePages } from '../../docs/.vitepress/api/coverage.mjs'

const exported = [
  { name: 'raft', mustBeListed: true },
  { name: 'RaftOptions', mustBeListed: false },
]

it('an index that lists every function may leave out types', () => {
  expect(groupProblems('raft', [{ title: 'Start here', names: ['raft'] }], exported)).toEqual([])
})

it('an index is refused if it has no "Start here", lists an unknown name or omits a function', () => {
  expect(groupProblems('raft', [{ title: 'Elect', names: ['vote'] }], exported)).toEqual([
    expect.stringContaining('must begin with the group "Start here"'),
    expect.stringContaining('must not list vote'),
    expect.stringContaining('must list raft'),
  ])
})

it('a page is reported unless a chain of links leads to it from the index', () => {
  const pages = new Map([
    ['/api/', '[a](/api/a)'],
    ['/api/a', '<a href="/api/b#member">b</a>'],
    ['/api/c', '[c](/api/c) [a](/api/a)'],
  ])
  expect(unreachablePages(['/api/a', '/api/b', '/api/c'], pages)).toEqual([
    expect.stringMatching(/^\/api\/c must be listed/),
  ])
})

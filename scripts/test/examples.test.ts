// The readers behind the gates, on their own: what counts as an example in a document, what it
// says it prints, and which Node is too old.
import { describe, expect, it } from 'vitest'
import { nodeProblem } from '../check-node.mjs'
import { pasteProblem } from '../docs/comment-examples.mjs'
import {
  commentExamplesOf,
  examplesOf,
  expectedOutput,
  outputProblem,
} from '../docs/readme-code.mjs'

describe('examples in Markdown', () => {
  it('finds fenced TypeScript with its line, and nothing else', () => {
    const text = '# A\n\n```ts\nconst a = 1\n```\n\n```sh\nls\n```\n\n```ts\nconst b = 2\n```\n'
    expect(examplesOf('README.md', text)).toEqual([
      { file: 'README.md', line: 3, code: 'const a = 1\n', isFirst: true, isRun: true },
      { file: 'README.md', line: 11, code: 'const b = 2\n', isFirst: false, isRun: false },
    ])
  })

  it('finds what a guide has run', () => {
    const text = '```ts\nconst a = 1\n```\n\n```ts run\nconst b = 2\n```\n'
    expect(examplesOf('x.md', text).map(({ isRun }) => isRun)).toEqual([false, true])
    const first = '```ts compiled\nlet a\n```'
    expect(examplesOf('README.md', first).map(({ isRun }) => isRun)).toEqual([false])
  })

  it('joins a continued block to the one before it', () => {
    const text = '```ts\nconst a = 1\n```\nand then\n```ts continued\nconsole.log(a)\n```\n'
    expect(examplesOf('x.md', text).map((one) => one.code)).toEqual([
      'const a = 1\nconsole.log(a)\n',
    ])
  })

  it('reads what an example prints', () => {
    const code = 'console.log(a) // → 1\nconsole.log(b)\nf() // → not printed\n'
    expect(expectedOutput(code)).toEqual(['1'])
  })

  it('reports expected output that is missing', () => {
    expect(outputProblem('console.log(a) // → 1', '0\n1\n')).toBe('')
    expect(outputProblem('console.log(a) // → 1', '10\n')).toContain('did not print "1"')
  })
})

describe('examples in doc comments', () => {
  const documented = (name: string): string =>
    `/**\n * @example\n * \`\`\`ts\n * ${name}()\n * \`\`\`\n */\nexport async function ${name}() {}\n`

  it('runs every example of a part, and adds no imports to it', () => {
    expect(commentExamplesOf('packages/ring/src/a.ts', documented('jump'))).toMatchObject([
      { code: 'jump()\n', isRun: true },
    ])
  })

  it('runs only the composing functions of other packages', () => {
    const text = ['offlineGroups', 'createHost', 'replicateAll'].map(documented).join('')
    const examples = commentExamplesOf('packages/runtime/src/a.ts', text)
    expect(examples.map(({ isRun }) => isRun)).toEqual([false, true, false])
  })

  it('refuses a declaration without a value', () => {
    expect(pasteProblem('const a = 1\ndeclare const host: Host\n')).toContain('without `declare`')
    expect(pasteProblem('// Hosts declare their zones.\nconst a = 1\n')).toBe('')
  })
})

describe('the Node that runs this', () => {
  it.each(['v20.19.0', 'v20.20.2', 'v22.0.0', 'v24.1.0'])('%s is enough', (version) => {
    expect(nodeProblem(version, '>=20.19')).toBe('')
  })

  it.each(['v20.18.3', 'v18.20.0', 'v4.9.1'])('%s is too old', (version) => {
    expect(nodeProblem(version, '>=20.19')).toContain('needs Node >=20.19')
  })
})

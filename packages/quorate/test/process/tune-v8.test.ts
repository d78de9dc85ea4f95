// The V8 flags of a host process: only those that its Node knows, and none that the operator has set.
import { expect, test } from 'vitest'
import { v8Flags } from '../../src/process/tune-v8.ts'

const NODE_20 = '11.3.244.8-node.33'
const NODE_22 = '12.4.254.21-node.33'

test('sets the compiler flags only where V8 has them', () => {
  expect(v8Flags(NODE_20, [])).toContain('--interrupt-budget=8000')
  expect(v8Flags(NODE_22, [])).toEqual(['--heap-growing-percent=300'])
})

test('leaves the flags of the operator, in either spelling', () => {
  expect(v8Flags(NODE_20, ['--heap_growing_percent=50', '--interrupt-budget=9'])).toEqual([
    '--max-inlined-bytecode-size-cumulative=200',
  ])
})

// A key that a command could not receive is refused, whatever the form of the store.
import { expect, test } from 'vitest'
import { defineStore } from '../../src/index.ts'
import { testStore } from '../../src/store/testing/test-store.ts'

test.each(['initial', 'perKey'])(
  'a store with %s refuses a key above 1,024 bytes',
  async (form) => {
    const store = testStore(
      defineStore({
        name: 'carts',
        ...({ [form]: {} } as { initial: object }),
        commands: {
          owner() {
            return this.key
          },
        },
      }),
    )
    const longest = 'é'.repeat(512)
    expect(await store.key(longest).owner()).toBe(longest)
    expect(() => store.key(`${longest}a`)).toThrow(
      expect.objectContaining({ code: 'LIMIT_EXCEEDED' }),
    )
  },
)

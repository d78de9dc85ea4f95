// Misspelt options: refused, with the name that was probably meant.
import { describe, expect, test } from 'vitest'
import { nearestName, rejectUnknownOptions, requirePart } from '@quorate/core/internal'

const known = ['id', 'transport', 'storage', 'drainTimeoutMs', 'closeTimeoutMs']

describe('rejectUnknownOptions', () => {
  test('accepts known options, even if their value is undefined', () => {
    expect(() => rejectUnknownOptions({}, known, 'f')).not.toThrow()
    expect(() => rejectUnknownOptions({ id: 1, storage: undefined }, known, 'f')).not.toThrow()
  })

  test.each([
    ['storge', 'storage'],
    ['Transport', 'transport'],
    ['drainTimeout', 'drainTimeoutMs'],
    ['ID', 'id'],
  ])('refuses the misspelt option %s and suggests %s', (name, nearest) => {
    const refused = (): void => rejectUnknownOptions({ [name]: 1 }, known, 'createHost')
    expect(refused).toThrow(`unknown option "${name}" of createHost; is "${nearest}" meant?`)
    expect(refused).toThrow(
      expect.objectContaining({ code: 'INVALID_OPTIONS', details: { option: name, nearest } }),
    )
  })

  test('lists the known options if no name is similar', () => {
    expect(() => rejectUnknownOptions({ colour: 1 }, known, 'f')).toThrow('known are id, transport')
  })

  test.each(['__proto__', 'constructor', 'toString'])('refuses %s as an unknown option', (name) => {
    const options = JSON.parse(`{"${name}":1}`) as object
    expect(() => rejectUnknownOptions(options, known, 'f')).toThrow('unknown option')
  })

  test('refuses a very long option name without suggesting a correction', () => {
    const name = 'x'.repeat(1_000_000)
    expect(() => rejectUnknownOptions({ [name]: 1 }, known, 'f')).toThrow('unknown option')
    expect(nearestName(name, known)).toBeUndefined()
  })

  test.each([undefined, null, 'a', 3])(
    'throws a TypeError if it is given %j instead of an options object',
    (options) => {
      const refused = (): void => rejectUnknownOptions(options as unknown as object, known, 'f')
      expect(refused).toThrow(
        new TypeError(`the options of f are an object, got ${shown(options)}`),
      )
    },
  )
})

const shown = (value: unknown): string =>
  typeof value === 'string' ? JSON.stringify(value) : String(value)

describe('requirePart', () => {
  const wanted = "the storage of f must be an object such as fsStorage('./data'), got "
  function fsStorage(): void {}

  test('accepts an object that inherits the required methods', () => {
    class Part {
      open(): void {}
    }
    expect(() => requirePart('a part', new Part(), ['open'], 'part()')).not.toThrow()
  })

  test.each([
    ['undefined', 'undefined', undefined],
    ['null', 'null', null],
    ['a string', '"./data"', './data'],
    ['an object without the required methods', 'another object', { close() {} }],
    [
      'a factory function instead of its result',
      'the function fsStorage, which has to be called',
      fsStorage,
    ],
  ])('throws a descriptive TypeError if it is given %s', (_, got, part) => {
    const refused = (): void =>
      requirePart('the storage of f', part, ['open'], "fsStorage('./data')")
    expect(refused).toThrow(new TypeError(`${wanted}${got}`))
  })
})

test.each([
  ['suggests a name that differs only in case', 'STORAGE', 'storage'],
  ['suggests a short name if two letters were added to it', 'idea', 'id'],
  ['suggests a seven-letter name if two letters are wrong', 'stxrxge', 'storage'],
  ['does not suggest a seven-letter name if three letters are wrong', 'sxxrxge', undefined],
  ['suggests a 14-letter name if four letters are wrong', 'drainTimeXXXXs', 'drainTimeoutMs'],
  ['does not suggest a 14-letter name if five letters are wrong', 'drainTimXXXXXs', undefined],
  [
    'suggests the closer of two similar names if it is listed first',
    'clainTimeoutMs',
    'drainTimeoutMs',
  ],
  [
    'suggests the closer of two similar names if it is listed last',
    'closnTimeoutMs',
    'closeTimeoutMs',
  ],
])('nearestName %s', (_, name, nearest) => {
  expect(nearestName(name, known)).toBe(nearest)
})

test('an unknown option is refused even if its value is undefined', () => {
  expect(() => rejectUnknownOptions({ id: 1, colour: undefined }, known, 'f')).toThrow('"colour"')
})

test('requirePart refuses an object if a required method is missing or is not a function', () => {
  for (const part of [{ open() {} }, { open() {}, close: true }]) {
    expect(() => requirePart('a part', part, ['open', 'close'], 'part()')).toThrow(TypeError)
  }
})

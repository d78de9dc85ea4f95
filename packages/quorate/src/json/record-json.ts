// Parses the JSON of a record that a person or another program has written. The CLI and the console share it.

const NUMBER = /-?\d[\d.eE+-]*/g

/** Like `JSON.parse`, but throws instead of rounding a long ID, or storing a huge number as `null`. */
export function parseRecordJson(text: string): unknown {
  const value: unknown = JSON.parse(text)
  if (!/\d{16}|\d[eE]\+?\d{3}/.test(text)) return value
  const withoutStrings = text.replaceAll(/\\./g, '').replaceAll(/"[^"]*"/g, '')
  for (const [number] of withoutStrings.matchAll(NUMBER)) {
    const stored = Number(number)
    const isRounded = /^-?\d{16,}$/.test(number) && String(stored) !== number
    if (isRounded || !Number.isFinite(stored))
      throw new RangeError(
        `the number ${number.slice(0, 40)} cannot be stored exactly; write it as a string`,
      )
  }
  return value
}

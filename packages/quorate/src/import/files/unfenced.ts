// Text that was copied out of a page or a chat, without the fence of backquotes around it.

const CLOSING = /(?:^|[\r\n])```\s*$/
/** Enough for the closing fence and the empty lines after it. */
const KEPT_CHARACTERS = 64

/** The same text, in pieces; where the first line is a fence, that line and the closing one are empty. */
export async function* unfenced(texts: AsyncIterable<string>): AsyncGenerator<string> {
  let isFenced: boolean | undefined
  let kept = ''
  for await (const text of texts) {
    if (isFenced === false) {
      yield text
      continue
    }
    kept += text
    if (isFenced === undefined) {
      // Too little to tell: a fence is a line of its own.
      if (/^`{0,3}$|^```\w*$/.test(kept)) continue
      isFenced = /^```\w*[^\S\r\n]*[\r\n]/.test(kept)
      if (isFenced) kept = kept.replace(/^```\w*/, '')
    }
    const end = isFenced ? Math.max(0, kept.length - KEPT_CHARACTERS) : kept.length
    yield kept.slice(0, end)
    kept = kept.slice(end)
  }
  yield isFenced === true ? kept.replace(CLOSING, '\n') : kept
}

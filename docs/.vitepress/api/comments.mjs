// Turns doc comments into Markdown. Functions that return arrays return one block per element.
import { Reflection } from 'typedoc'
import { errorUrl } from './error-codes.mjs'
import { urlOf } from './symbols.mjs'

/** @import { Comment, CommentDisplayPart } from 'typedoc' */

/** @param {readonly CommentDisplayPart[]} parts */
export function markdownOf(parts = []) {
  return parts.map(partText).join('').trim()
}

/**
 * The contents of each tag with this name.
 * @param {Comment | undefined} comment
 * @param {`@${string}`} tag
 */
export function tagged(comment, tag) {
  return (comment?.getTags(tag) ?? []).map(({ content }) => markdownOf(content))
}

/**
 * The first sentence, on one line.
 * @param {Comment | undefined} comment
 */
export function sentenceOf(comment) {
  const text = markdownOf(comment?.summary)
  const [sentence = ''] = text.split(/\n\n|(?<=\w\.|[`)]\.)\s+(?=[A-Z`[])/)
  return sentence.replaceAll('\n', ' ')
}

/**
 * The first paragraph, the examples, and then the remaining text.
 * @param {Comment | undefined} comment
 */
export function introduction(comment) {
  const [first = '', ...rest] = markdownOf(comment?.summary).split('\n\n')
  return [
    first,
    ...(comment?.getTags('@example') ?? []).flatMap(({ name = '', content }) => [
      name,
      markdownOf(content),
    ]),
    ...rest,
    ...tagged(comment, '@remarks'),
    ...tagged(comment, '@see').map((text) => `See also:\n${text}`),
  ]
}

/** @param {CommentDisplayPart} part */
function partText(part) {
  if (part.kind === 'code') {
    const url = errorUrl(part.text.slice(1, -1))
    return url === undefined ? part.text : `[${part.text}](${url})`
  }
  // Markdown would read these as HTML tags and attribute lists.
  if (part.kind !== 'inline-tag') return part.text.replaceAll(/[<{}]/g, '\\$&')
  const { target, text } = part
  const url = target instanceof Reflection ? urlOf(target) : target
  const label = /[\s`]/.test(text) ? text : `\`${text}\``
  return typeof url === 'string' ? `[${label}](${url})` : label
}

// Puts the commonest overload first. The source cannot, because its order decides type inference.
import { fieldsOf } from './types.mjs'

/** @import { ProjectReflection, SignatureReflection as Signature } from 'typedoc' */

/**
 * Overloads with an example come first, and of those the one that requires the least.
 * @param {ProjectReflection} project
 */
export function orderOverloads(project) {
  for (const symbol of Object.values(project.reflections))
    if (symbol.isDeclaration()) symbol.signatures?.sort((a, b) => rank(a) - rank(b))
}

/**
 * The number of required parameters and options, or the last rank without an example.
 * @param {Signature} signature
 */
function rank({ comment, parameters = [] }) {
  if (comment?.getTag('@example') === undefined) return Number.MAX_SAFE_INTEGER
  return parameters
    .filter(({ flags, defaultValue }) => !flags.isOptional && defaultValue === undefined)
    .flatMap((one) => (one.name === 'options' ? [one, ...fieldsOf(one.type)] : [one]))
    .filter(({ flags }) => !flags.isOptional).length
}

// Replaces types that exist for the compiler's inference with what a user writes.
import { Converter, makeRecursiveVisitor } from 'typedoc'
import ts from 'typescript'

/** @import { Application, Comment, ProjectReflection, Reflection, SomeType } from 'typedoc' */

/** The tag whose code the reference shows as the type of a property or a function. */
export const DISPLAY_TAG = /** @type {const} */ ('@displayType')

/**
 * The text of each tagged type, and the symbol or member that has the type.
 * @type {WeakMap<SomeType, { text: string, owner: Reflection }>}
 */
export const displayTypes = new WeakMap()

/**
 * Keeps the aliases in a function's result, where the compiler would expand them to conditional types.
 * @param {Application} app
 */
export function keepResultAliases({ converter }) {
  converter.on(Converter.EVENT_CREATE_SIGNATURE, (context, signature, declaration) => {
    if (declaration === undefined || !ts.isFunctionDeclaration(declaration)) return
    let isConditional = false
    signature.type?.visit(makeRecursiveVisitor({ conditional: () => void (isConditional = true) }))
    if (isConditional)
      signature.type = converter.convertType(context.withScope(signature), declaration.type)
  })
}

/**
 * The type without a wrapper that only guides the compiler.
 * @param {SomeType | undefined} type
 */
export function unwrapped(type) {
  const isWrapper = type?.type === 'reference' && type.name === 'NoInfer'
  return isWrapper ? type.typeArguments?.at(-1) : type
}

/**
 * Fills `displayTypes`, and removes the type parameters of tagged functions.
 * @param {ProjectReflection} project
 */
export function applyDisplayTypes(project) {
  for (const owner of Object.values(project.reflections)) {
    const text = displayText(owner.comment)
    if (owner.isDeclaration() && owner.type && text) displayTypes.set(owner.type, { text, owner })
    if (!owner.isSignature()) continue
    if (text === undefined) continue
    owner.typeParameters = []
    const texts = partsOf(text)
    const types = [...(owner.parameters ?? []), owner].map(({ type }) => type)
    if (texts.length !== types.length)
      throw new Error(`${DISPLAY_TAG} of ${owner.name} must be a function with the same parameters`)
    for (const [at, type] of types.entries())
      if (type) displayTypes.set(type, { text: texts[at] ?? '', owner })
  }
}

/** @param {Comment | undefined} comment */
function displayText(comment) {
  return comment?.getTag(DISPLAY_TAG)?.content[0]?.text.replaceAll('`', '')
}

/**
 * The types of the parameters and the result of a function type.
 * @param {string} text
 */
function partsOf(text) {
  const file = ts.createSourceFile('type.ts', `type T = ${text}`, ts.ScriptTarget.Latest)
  const type = file.statements.find(ts.isTypeAliasDeclaration)?.type
  if (type === undefined || !ts.isFunctionTypeNode(type)) return []
  return [...type.parameters, type].map((one) => one.type?.getText(file) ?? 'unknown')
}

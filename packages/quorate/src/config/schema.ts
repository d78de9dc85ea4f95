// The JSON schema of configuration files, for the completion and the checks of editors.
import { consensusChoices, storageChoices } from '../host/choices.ts'
import type { Setting } from './settings.ts'

/** A JSON schema, or a part of one. */
export type Schema = Readonly<Record<string, unknown>>

/** Settings that take a name which only the host itself checks. */
const NAMED: Readonly<Partial<Record<string, readonly string[]>>> = {
  consensus: Object.keys(consensusChoices),
  storage: Object.keys(storageChoices),
}

/** The schema of a file with these settings. */
export function configSchema(settings: readonly Setting[]): Schema {
  const shown = settings.filter(({ option }) => !option.hidden)
  const properties = shown.map((setting) => [
    setting.name,
    {
      description: setting.description,
      ...typeOf(setting),
      ...(setting.byDefault === undefined ? {} : { default: setting.byDefault }),
    },
  ])
  return {
    $schema: 'http://json-schema.org/draft-07/schema#',
    title: 'Configuration of a Quorate host',
    type: 'object',
    properties: Object.fromEntries(properties) as Schema,
    additionalProperties: false,
  }
}

function typeOf({ name, kind, choices = NAMED[name], bounds, option }: Setting): Schema {
  if (choices !== undefined) return { enum: choices }
  if (name === 'id' || name === 'cluster')
    return { type: 'string', pattern: '^[A-Za-z0-9_-]{1,64}$' }
  if (bounds !== undefined) {
    const integer = {
      type: ['integer', 'string'],
      pattern: '^[0-9]+$',
      minimum: bounds.min,
      maximum: bounds.max,
    }
    return bounds.word === undefined ? integer : { anyOf: [integer, { const: bounds.word }] }
  }
  switch (kind) {
    case 'switch':
      return { enum: [true, false, 'true', 'false'] }
    case 'addresses':
      return { type: ['object', 'string'], additionalProperties: { type: 'string' } }
    case 'paths':
    case 'list': {
      const type = ['string', 'array', ...(option.optional ? ['boolean'] : [])]
      return { type, items: { type: 'string' } }
    }
    default:
      return { type: 'string' }
  }
}

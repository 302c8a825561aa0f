/** Reads and validates the parts of a request. Clients differ in case and send unknown parameters, which are ignored. */
import type { FastifyRequest } from 'fastify'
import { SCHEMA_TYPES, type SchemaReference } from '../../../serde/schema.ts'
import { HttpError } from '../../common/http/errors.ts'
import { isObject } from '../../common/http/json-body.ts'
import type { Registration } from '../decide/register.ts'
import { registryError } from '../errors.ts'
import { registryLimits as limits } from '../limits.ts'
import type { VersionSelector } from '../registry-view.ts'
import type { Scope } from '../settings.ts'
import type { JsonObject } from '../store/records.ts'
import { parseSubject, type Subject } from '../subject.ts'

export function pathText(request: FastifyRequest, name: string): string {
  return (request.params as Record<string, string | undefined>)[name] ?? ''
}

export function queryTexts(request: FastifyRequest, name: string): string[] {
  return [(request.query as Record<string, string | string[] | undefined>)[name] ?? []].flat()
}

export function queryText(request: FastifyRequest, name: string): string | undefined {
  return queryTexts(request, name)[0]
}

export function queryFlag(request: FastifyRequest, name: string): boolean {
  return queryText(request, name)?.toLowerCase() === 'true'
}

/** Applies `offset` and `limit`. A negative limit is none. */
export function pageOf<Item>(request: FastifyRequest, items: readonly Item[]): Item[] {
  const [offset = 0, limit = -1] = ['offset', 'limit'].map((name) => {
    const text = queryText(request, name)
    if (text && !/^-?\d+$/.test(text)) throw new HttpError(400, `${name} must be an integer.`)
    return text ? Number(text) : undefined
  })
  const start = Math.max(0, offset)
  return items.slice(start, limit < 0 ? undefined : start + limit)
}

function checkedSubject(text: string, needsName: boolean): Subject {
  const subject = parseSubject(text)
  if ((needsName && subject.name === '') || text.length > limits.subjectLengthMax || /\p{Cc}/u.test(text))
    throw registryError(
      'invalidSubject',
      `A subject has 1 to ${limits.subjectLengthMax} characters, and no control characters.`,
    )
  return subject
}

export function subjectOf(request: FastifyRequest): Subject {
  return checkedSubject(pathText(request, 'subject'), true)
}

export function scopeOf(request: FastifyRequest): Scope {
  const subject = checkedSubject(pathText(request, 'subject'), false)
  return subject.qualified === '' ? null : subject
}

function isId(value: unknown): value is number {
  return Number.isInteger(value) && (value as number) > 0 && (value as number) <= limits.idMax
}

export function versionOf(request: FastifyRequest): VersionSelector {
  const text = pathText(request, 'version').trim()
  if (text.toLowerCase() === 'latest' || text === '-1') return 'latest'
  if (/^\d+$/.test(text) && isId(Number(text))) return Number(text)
  throw registryError(
    'invalidVersion',
    `The version must be "latest" or an integer from 1 to ${limits.idMax}.`,
  )
}

export function bodyOf({ body }: FastifyRequest): JsonObject {
  if (!isObject(body)) throw new HttpError(body === undefined ? 422 : 400, 'The body must be a JSON object.')
  return body
}

function referencesOf(value: unknown): SchemaReference[] {
  const invalid = (): HttpError =>
    registryError(
      'invalidSchema',
      'references must be a list of { name, subject, version } with distinct names.',
    )
  if (!Array.isArray(value) || value.length > limits.dependenciesMax) throw invalid()
  const references = value.map((item: unknown) => {
    const { name, subject, version } = isObject(item) ? item : ({} as JsonObject)
    if (typeof name !== 'string' || typeof subject !== 'string' || !(isId(version) || version === -1))
      throw invalid()
    return { name, subject, version: version as number }
  })
  if (new Set(references.map(({ name }) => name)).size < references.length) throw invalid()
  return references
}

/** Clients send null, -1 or 0 for "not given". */
function optionalId(body: JsonObject, name: string): number | undefined {
  const value = body[name] ?? -1
  if (value === -1 || value === 0) return undefined
  if (!isId(value))
    throw registryError('invalidSchema', `${name} must be an integer from 1 to ${limits.idMax}.`)
  return value
}

function optionalObject(body: JsonObject, name: string): JsonObject | undefined {
  const value = body[name] ?? {}
  if (!isObject(value)) throw registryError('invalidSchema', `${name} must be an object.`)
  return Object.keys(value).length > 0 ? value : undefined
}

export function registrationOf(request: FastifyRequest): Registration {
  const body = bodyOf(request)
  const { schema } = body
  if (typeof schema !== 'string' || schema.trim() === '')
    throw registryError(
      'invalidSchema',
      'Empty schema: the field "schema" must be a string with the text of the schema.',
    )
  const schemaType = SCHEMA_TYPES.find((type) => type === (body.schemaType || 'AVRO'))
  if (schemaType === undefined)
    throw registryError('invalidSchema', `schemaType must be one of ${SCHEMA_TYPES.join(', ')}.`)
  return {
    schemaType,
    schema,
    references: referencesOf(body.references ?? []),
    metadata: optionalObject(body, 'metadata'),
    ruleSet: optionalObject(body, 'ruleSet'),
    id: optionalId(body, 'id'),
    version: optionalId(body, 'version'),
    normalize: queryFlag(request, 'normalize'),
  }
}

/** Finds the error codes in a response of any API. The schema says where they can be, so nothing else is visited. */
import { type FetchResponseInput, fetch } from '../../protocol/messages/fetch.ts'
import { type MetadataResponseInput, metadata } from '../../protocol/messages/metadata.ts'
import { type ProduceResponseInput, produce } from '../../protocol/messages/produce.ts'
import type { Fields } from '../../protocol/schema/field.ts'
import type { Api } from '../../protocol/schema/message.ts'

/** Calls `found` with each code other than NONE. */
export type ErrorFinder = (value: unknown, found: (code: number) => void) => void

/** Returns null for a struct without error codes. The finder also accepts an array of such structs. */
function finderOfStruct(fields: Fields): ErrorFinder | null {
  const codeNames: string[] = []
  const children: { readonly name: string; readonly find: ErrorFinder }[] = []
  for (const [name, field] of Object.entries(fields)) {
    if (field.kind === 'int16' && /errorCode$/i.test(name)) codeNames.push(name)
    const find = finderOfStruct((field.element ?? field).fields ?? {})
    if (find !== null) children.push({ name, find })
  }
  if (codeNames.length + children.length === 0) return null
  const find: ErrorFinder = (value, found) => {
    if (value === null || value === undefined) return
    if (Array.isArray(value)) {
      for (const element of value) find(element, found)
      return
    }
    const struct = value as Readonly<Record<string, unknown>>
    for (const name of codeNames) if (struct[name]) found(struct[name] as number)
    for (const child of children) child.find(struct[child.name], found)
  }
  return find
}

const findInProduce: ErrorFinder = (response, found) => {
  for (const { partitionResponses } of (response as ProduceResponseInput).responses)
    for (const { errorCode } of partitionResponses) if (errorCode !== 0) found(errorCode)
}

const findInFetch: ErrorFinder = (response, found) => {
  const { errorCode: code, responses } = response as FetchResponseInput
  if (code) found(code)
  for (const { partitions } of responses)
    for (const { errorCode } of partitions) if (errorCode !== 0) found(errorCode)
}

const findInMetadata: ErrorFinder = (response, found) => {
  const { errorCode: code, topics } = response as MetadataResponseInput
  if (code) found(code)
  for (const topic of topics) {
    if (topic.errorCode !== 0) found(topic.errorCode)
    for (const { errorCode } of topic.partitions) if (errorCode !== 0) found(errorCode)
  }
}

/** The hot APIs have finders of their own, because reading properties by variable names is slow. */
const HOT_FINDERS: ReadonlyMap<number, ErrorFinder> = new Map([
  [produce.key, findInProduce],
  [fetch.key, findInFetch],
  [metadata.key, findInMetadata],
])

export function errorFinder(api: Api): ErrorFinder | null {
  return HOT_FINDERS.get(api.key) ?? finderOfStruct(api.response.fields)
}

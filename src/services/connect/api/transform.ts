/** The plugins that work on single records: transforms, predicates and converters. */

import type { Properties } from '../../../common/config/keys.ts'
import type { Clock } from '../../../runtime/clock.ts'
import type { Log } from '../../../runtime/log.ts'
import type { Awaitable, Plugin, PluginWorld } from './connector.ts'
import type { ConnectRecord } from './records.ts'
import type { Data, Schema, SchemaAndValue } from './schema.ts'

/** Returns the record, a changed copy (`{ ...record, value }`), or null to drop it. It must not modify the record. */
export type Transform = (record: ConnectRecord) => ConnectRecord | null

export interface TransformContext {
  readonly clock: Clock
  readonly log: Log
}

export interface TransformPlugin<Config = unknown> extends Plugin<Config> {
  readonly type: 'transformation'
  /** The worker always passes `context`. A test need not. */
  create(config: Config, context?: TransformContext): Transform
}

export interface PredicatePlugin<Config = unknown> extends Plugin<Config> {
  readonly type: 'predicate'
  /** Returns the test for a record. The worker applies `negate`. */
  create(config: Config): (record: ConnectRecord) => boolean
}

/** Return a promise only when there is something to wait for, such as a schema that is not cached. */
export interface Converter {
  /** A string stands for its UTF-8 bytes. */
  serialize(topic: string, schema: Schema | null, value: Data): Awaitable<Buffer | string | null>
  /** Decodes a key or a value for a sink. `bytes` is null for a missing key or a tombstone. */
  deserialize(topic: string, bytes: Buffer | null): Awaitable<SchemaAndValue>
  /** Releases what the converter holds. */
  close?(): void
}

export interface ConverterPlugin<Config = unknown> extends Plugin<Config> {
  readonly type: 'converter'
  /** Creates a converter for either keys or values, as `context.isKey` says. */
  create(
    config: Config,
    context: { readonly isKey: boolean; readonly properties: Properties } & Partial<PluginWorld>,
  ): Awaitable<Converter>
}

/** Declares a single message transform. */
export function defineTransform<Config>(
  plugin: Omit<TransformPlugin<Config>, 'type'>,
): TransformPlugin<Config> {
  return { ...plugin, type: 'transformation' }
}

/** Declares a predicate, which selects the records that a transform applies to. */
export function definePredicate<Config>(
  plugin: Omit<PredicatePlugin<Config>, 'type'>,
): PredicatePlugin<Config> {
  return { ...plugin, type: 'predicate' }
}

/** Declares a converter, for `key.converter` and `value.converter`. */
export function defineConverter<Config>(
  plugin: Omit<ConverterPlugin<Config>, 'type'>,
): ConverterPlugin<Config> {
  return { ...plugin, type: 'converter' }
}

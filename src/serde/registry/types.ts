/** The requests and responses of Confluent's registry API. */
import type { SchemaReference, SchemaSource, SchemaType } from '../schema.ts'

export type CompatibilityLevel = 'NONE' | `${'BACKWARD' | 'FORWARD' | 'FULL'}${'' | '_TRANSITIVE'}`
export type RegistryMode = 'READWRITE' | 'READONLY' | 'READONLY_OVERRIDE' | 'IMPORT'
export type VersionSelector = number | 'latest'

/** Confluent's data contract. The client passes it on and does not execute its rules. */
interface Contract {
  readonly metadata?: unknown
  readonly ruleSet?: unknown
}

export interface NewSchema extends Contract {
  readonly schema: string
  /** Default: `AVRO`. */
  readonly schemaType?: SchemaType | undefined
  readonly references?: readonly SchemaReference[] | undefined
}

export interface StoredSchema extends SchemaSource, Contract {
  /** Not every registry reports these for an id. */
  readonly subject?: string
  readonly guid?: string
}

export interface SubjectVersion extends StoredSchema {
  readonly subject: string
  readonly version: number
  readonly id: number
  readonly deleted?: boolean
}

export interface RegistryConfig {
  readonly compatibilityLevel?: CompatibilityLevel
  readonly compatibilityPolicy?: 'STRICT' | 'LENIENT'
  readonly normalize?: boolean
  /** If false, a new schema may have the faults that a registered one may have. */
  readonly validateNewSchemas?: boolean
  readonly alias?: string
}

export interface CompatibilityResult {
  readonly isCompatible: boolean
  readonly messages: readonly string[]
}

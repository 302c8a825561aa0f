/**
 * The entry of the declarations of `sluice/kafkajs`. declarations.js puts it beside those of src/kafkajs, and each name that
 * it declares replaces theirs. It has only what programs for kafkajs need to compile, and our source does not.
 */
// biome-ignore-all lint/suspicious/noExplicitAny: programs rely on these being unchecked.
import type { AssignerCluster } from './consumer/assigners/types.ts'
import type {
  CompressionTypes,
  InstrumentationEvent,
  SASLMechanism,
  SASLOptions,
  SaslAuthenticateArgs,
} from './index.ts'

export * from './index.ts'

// Types that are looser than in the source.

export interface LoggerEntryContent {
  readonly message: string
  readonly timestamp: string
  [field: string]: any
}

/** Programs may register codecs here, but the producer and the consumer always use the built-in ones. */
export declare const CompressionCodecs: Record<Exclude<CompressionTypes, CompressionTypes.None>, () => any>

export type AlterConfigsResponse = any

type IntersectionOf<Union> = (Union extends unknown ? (member: Union) => void : never) extends (
  all: infer All,
) => void
  ? All
  : never

type Overload<Name, Event> = { on(name: Name, listener: (event: Event) => void): () => void }['on']

/** One overload for each event, and a last one for a name that is not known statically. */
export type AddListener<Names extends Record<keyof Types, string>, Types> = IntersectionOf<
  ValueOf<{ [Key in keyof Types]: Overload<Names[Key], Types[Key]> }>
> &
  Overload<ValueOf<Names>, InstrumentationEvent<any>>

// kafkajs's internals. Frameworks have copies of these types, which must stay assignable.

type InternalMethod = (...parameters: any[]) => any

export type Cluster = AssignerCluster & {
  /** @deprecated Missing at run time. */ connect: InternalMethod
  /** @deprecated Missing at run time. */ disconnect: InternalMethod
  /** @deprecated Missing at run time. */ findBroker: InternalMethod
  /** @deprecated Missing at run time. */ findControllerBroker: InternalMethod
  /** @deprecated Missing at run time. */ findGroupCoordinator: InternalMethod
  /** @deprecated Missing at run time. */ findGroupCoordinatorMetadata: InternalMethod
  /** @deprecated Missing at run time. */ isConnected: InternalMethod
  /** @deprecated Missing at run time. */ removeBroker: InternalMethod
}

/** @deprecated Nothing returns one. */
export type Broker = Record<
  | 'alterPartitionReassignments'
  | 'apiVersions'
  | 'connect'
  | 'describeGroups'
  | 'disconnect'
  | 'fetch'
  | 'isConnected'
  | 'listPartitionReassignments'
  | 'metadata'
  | 'offsetCommit'
  | 'offsetFetch'
  | 'produce',
  InternalMethod
>

/** @deprecated Nothing returns one. */
export type ConsumerGroup = Record<'groupId' | 'memberId', string> & {
  coordinator: Broker
  generationId: number
}

/** @deprecated Nothing returns one. */
export interface ApiVersions extends Record<number, Record<'minVersion' | 'maxVersion', number>> {}

/** @deprecated Nothing returns one. */
export interface CoordinatorMetadata {
  coordinator: { host: string; port: number; nodeId: number }
  errorCode: number
}

// Helpers that kafkajs does not mark as exports, but that programs can import.

export type ValueOf<Fields> = Fields[keyof Fields]
export type SaslAuthenticationRequest = SaslAuthenticateArgs<unknown>['request']
export type SaslAuthenticationResponse<Result> = NonNullable<SaslAuthenticateArgs<Result>['response']>
export type SASLMechanismOptions<Name> = Extract<SASLOptions, { mechanism: Name }>
export type SASLMechanismOptionsMap = {
  [Name in SASLMechanism]: Omit<SASLMechanismOptions<Name>, 'mechanism'>
}

/**
 * A caller's rights in Kafka, for a service that acts with its own login. The broker reports them, so a service has no ACLs of its own.
 */
import { type Cluster, OPERATIONS } from '../../../client/internal.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { HttpError } from '../http/errors.ts'

export type Operation = keyof typeof OPERATIONS
export type SubjectAccess = 'read' | 'write'

export const FORBIDDEN = 40_301

/** A revoked right works for this long. A denial is never cached, so a new right works at once. */
const GRANT_CACHE_MS = 1_000
const TOPICS_PER_REQUEST = 1_000
/** No topic has this name. */
export const CLUSTER = ''

/** A producer looks its schema up, so writing includes reading. */
const SUBJECT_OPERATIONS: Readonly<Record<SubjectAccess, readonly Operation[]>> = {
  read: ['READ', 'WRITE'],
  write: ['WRITE'],
}

/** `bits` is a response's field of authorized operations. If the broker has omitted it, it allows nothing. */
export function allows(bits: number | undefined, operation: Operation): boolean {
  return ((bits ?? 0) & (1 << OPERATIONS[operation])) !== 0
}

/** Null for a subject that topics share, such as an import or a record name. A context does not change the topic. */
export function topicOfSubject(subject: string): string | null {
  return /^(?::\.[^:]*:)?([\w.-]+)-(?:key|value)$/.exec(subject)?.[1] ?? null
}

export function forbidden(action: string, needed: string): HttpError {
  return new HttpError(FORBIDDEN, `To ${action}, you need ${needed}.`)
}

export class Rights {
  /** For a service that does not log its callers in to Kafka. */
  static readonly UNRESTRICTED = new Rights(null)

  readonly #cluster: Cluster | null
  /** By topic, or `CLUSTER`. */
  readonly #known = new Map<string, number>()
  #knownUntilMs = 0

  /** `cluster` has the caller's login. */
  constructor(cluster: Cluster | null) {
    this.#cluster = cluster
  }

  /** A user with ALTER could grant themselves any ACL, so ALTER counts as every operation. */
  async hasOnCluster(operation: Operation): Promise<boolean> {
    return (await this.#permitted([CLUSTER], [operation, 'ALTER'])).size > 0
  }

  async requireOnCluster(operation: Operation, action: string): Promise<void> {
    const needed = operation === 'ALTER' ? 'ALTER' : `DESCRIBE and ${operation}, or ALTER,`
    if (!(await this.hasOnCluster(operation))) throw forbidden(action, `${needed} on the cluster`)
  }

  /** The topics on which the caller has one of the operations. They need not exist. */
  topicsWith(topics: readonly string[], ...operations: readonly Operation[]): Promise<Set<string>> {
    return this.#permitted(
      topics.filter((topic) => topic !== CLUSTER),
      operations,
    )
  }

  async requireOnTopics(operation: Operation, topics: readonly string[], action: string): Promise<void> {
    const permitted = await this.topicsWith(topics, operation)
    const denied = topics.find((topic) => !permitted.has(topic))
    if (denied !== undefined) throw forbidden(action, `${operation} on topic ${denied}`)
  }

  /** A subject follows its topic. Every caller may read a shared subject, and changing one needs ALTER on the cluster. */
  async subjectsWith(access: SubjectAccess, subjects: readonly string[]): Promise<Set<string>> {
    if (this.#cluster === null || this.#isKnown(CLUSTER, ['ALTER'])) return new Set(subjects)
    const topics = subjects.flatMap((subject) => topicOfSubject(subject) ?? [])
    const permitted = await this.topicsWith(topics, ...SUBJECT_OPERATIONS[access])
    const isPermitted = (topic: string | null): boolean =>
      topic === null ? access === 'read' : permitted.has(topic)

    const own = subjects.filter((subject) => isPermitted(topicOfSubject(subject)))
    return new Set(own.length === subjects.length || !(await this.hasOnCluster('ALTER')) ? own : subjects)
  }

  async requireOnSubjects(access: SubjectAccess, subjects: readonly string[]): Promise<void> {
    const permitted = await this.subjectsWith(access, subjects)
    const denied = subjects.find((subject) => !permitted.has(subject))
    if (denied === undefined) return

    const topic = topicOfSubject(denied)
    const onTopic = topic === null ? '' : `${SUBJECT_OPERATIONS[access].join(' or ')} on topic ${topic}, or `
    throw forbidden(
      `${access === 'read' ? 'read' : 'change'} the subject ${denied}`,
      `${onTopic}ALTER on the cluster`,
    )
  }

  async #permitted(resources: readonly string[], operations: readonly Operation[]): Promise<Set<string>> {
    const cluster = this.#cluster
    if (cluster === null) return new Set(resources)
    const permitted = new Set(resources.filter((resource) => this.#isKnown(resource, operations)))
    const open = [...new Set(resources.filter((resource) => !permitted.has(resource)))]

    for (let start = 0; start < open.length; start += TOPICS_PER_REQUEST)
      for (const [resource, bits] of await fetchOperations(
        cluster,
        open.slice(start, start + TOPICS_PER_REQUEST),
      )) {
        if (!operations.some((operation) => allows(bits, operation))) continue
        permitted.add(resource)
        this.#remember(cluster, resource, bits)
      }
    return permitted
  }

  #isKnown(resource: string, operations: readonly Operation[]): boolean {
    if ((this.#cluster?.world.clock.monotonicMs() ?? 0) >= this.#knownUntilMs) this.#known.clear()
    return operations.some((operation) => allows(this.#known.get(resource), operation))
  }

  #remember(cluster: Cluster, resource: string, bits: number): void {
    if (this.#known.size === 0) this.#knownUntilMs = cluster.world.clock.monotonicMs() + GRANT_CACHE_MS
    this.#known.set(resource, bits)
  }
}

/** `resources` is either `CLUSTER` alone, or topics. */
export async function fetchOperations(
  cluster: Cluster,
  resources: readonly string[],
): Promise<[string, number][]> {
  if (resources[0] === CLUSTER) {
    const request = { includeClusterAuthorizedOperations: true }
    const response = await cluster.retrying(() => cluster.request(null, describeCluster, request))
    return [[CLUSTER, response.clusterAuthorizedOperations]]
  }

  const topics = resources.map((name) => ({ name }))
  const request = { topics, allowAutoTopicCreation: false, includeTopicAuthorizedOperations: true }
  const response = await cluster.retrying(() => cluster.request(null, metadata, request))
  return response.topics.flatMap(({ name, topicAuthorizedOperations: bits }) => (name ? [[name, bits]] : []))
}

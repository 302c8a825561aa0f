/** Translates Strimzi's KafkaTopic and KafkaUser into entries of a cluster file. A field that would have no effect is refused. */
import { duplicateGuard, type FileValue } from './file-value.ts'
import type { Contribution, SectionName } from './section.ts'

const API_VERSIONS = ['v1', 'v1beta2', 'v1beta1', 'v1alpha1'].map((version) => `kafka.strimzi.io/${version}`)
const LIST_KINDS = ['List', 'KafkaTopicList', 'KafkaUserList']
/** With these values, Strimzi's operators leave a resource alone. */
const SUSPENDING_ANNOTATIONS = { 'strimzi.io/managed': false, 'strimzi.io/pause-reconciliation': true }
/** Only Kubernetes acts on these. */
const BOOKKEEPING = [
  'namespace',
  'uid',
  'resourceVersion',
  'generation',
  'generateName',
  'creationTimestamp',
  'finalizers',
  'managedFields',
  'ownerReferences',
  'selfLink',
] as const

export function isKubernetesResource(root: FileValue): boolean {
  return (root.get('kind') ?? root.get('apiVersion')) !== undefined
}

/** Kubernetes treats a null like an absent field. */
function unlessEmpty(value: FileValue | undefined): FileValue | undefined {
  return value?.isEmpty ? undefined : value
}

function readTopic(name: FileValue, spec: FileValue): Contribution {
  const {
    topicName = name,
    partitions,
    replicas,
    config,
  } = spec.fields(['topicName', 'partitions', 'replicas', 'config'])
  const entry = topicName.withFields({ name: topicName, partitions, replicas, configs: unlessEmpty(config) })
  return { section: 'topics', source: spec, entries: [entry] }
}

function readRule(rule: FileValue, user: string): FileValue {
  const { type, host, operation, operations } = rule.fields([
    'resource',
    'type',
    'host',
    'operation',
    'operations',
  ])
  if (operation && operations) operation.fail('a rule takes either operation or operations')

  const resource = rule.require('resource')
  const { name, patternType } = resource.fields(['type', 'name', 'patternType'])
  const resourceType = resource.require('type').choice(['topic', 'group', 'cluster', 'transactionalId'])
  const isCluster = resourceType === 'cluster'
  if (isCluster) name?.choice(['kafka-cluster'])

  return rule.withFields({
    principal: `User:${user}`,
    [resourceType]: isCluster ? 'true' : resource.require('name'),
    prefix: String(patternType?.choice(isCluster ? ['literal'] : ['literal', 'prefix']) === 'prefix'),
    deny: String(type?.choice(['allow', 'deny']) === 'deny'),
    operations: operation ?? rule.require('operations'),
    host,
  })
}

function readAcls(authorization: FileValue, user: string): FileValue[] {
  authorization.fields(['type', 'acls'])
  authorization.require('type').choice(['simple'])
  return authorization.require('acls').each((rule) => readRule(rule, user))
}

function readQuotas(quotas: FileValue, user: string): FileValue[] {
  const fields = quotas.fields([
    'producerByteRate',
    'consumerByteRate',
    'requestPercentage',
    'controllerMutationRate',
  ])
  if (Object.keys(fields).length === 0) return []

  return [
    quotas.withFields({
      user,
      produce: fields.producerByteRate,
      consume: fields.consumerByteRate,
      request: fields.requestPercentage,
      mutations: fields.controllerMutationRate,
    }),
  ]
}

/** It becomes part of a path, and must not lead out of the directory of secrets. */
function secretName(value: FileValue): string {
  if (!/^\.?[\w-][\w.-]*$/.test(value.text()))
    value.fail('the name and the key of a Secret have only letters, digits and . _ -')
  return value.text()
}

/** Returns `SECRET:KEY`. Strimzi stores a password that it generates in a Secret with the user's name. */
function readSecretReference(password: FileValue | undefined, name: FileValue): string {
  if (password === undefined) return `${secretName(name)}:password`

  password.fields(['valueFrom'])
  const valueFrom = password.require('valueFrom')
  valueFrom.fields(['secretKeyRef'])
  const reference = valueFrom.require('secretKeyRef')
  const { optional } = reference.fields(['name', 'key', 'optional'])
  if (optional?.boolean()) optional.fail('apply generates no password, so the Secret cannot be optional')
  return `${secretName(reference.require('name'))}:${secretName(reference.require('key'))}`
}

function usesCertificate(authentication: FileValue): boolean {
  const { password } = authentication.fields(['type', 'password'])
  const type = authentication.require('type')
  if (type.text() === 'tls')
    type.fail('apply issues no certificates; issue one yourself, and write "type: tls-external"')
  if (type.choice(['scram-sha-512', 'tls-external']) === 'scram-sha-512') return false

  password?.fail('a user with a certificate has no password')
  return true
}

export class StrimziReader {
  readonly usersWithoutAuthorization: string[] = []
  readonly #secretsDirectory: string
  readonly #checkUnique = duplicateGuard()
  /** The first `strimzi.io/cluster` label. */
  #cluster: FileValue | undefined

  constructor(secretsDirectory: string) {
    this.#secretsDirectory = secretsDirectory
  }

  read(resource: FileValue): Contribution[] {
    if (!LIST_KINDS.includes(resource.require('kind').text())) return this.#readResource(resource)

    resource.fields(['apiVersion', 'kind', 'metadata', 'items'])
    const items = resource.require('items')
    // kubectl prints that for a wrong namespace.
    if (items.list().length === 0) items.fail('the list has no items')
    return items.each((item) => this.#readResource(item)).flat()
  }

  #readResource(resource: FileValue): Contribution[] {
    const kind = resource.require('kind').choice(['KafkaTopic', 'KafkaUser'])
    resource.require('apiVersion').choice(API_VERSIONS)
    const fields = resource.fields(['apiVersion', 'kind', 'metadata', 'spec', 'status'])
    const metadata = resource.require('metadata')
    this.#checkMetadata(metadata)

    const name = metadata.require('name')
    const spec = unlessEmpty(fields.spec) ?? resource.withFields({})
    return kind === 'KafkaTopic' ? [readTopic(name, spec)] : this.#readUser(name, spec)
  }

  #checkMetadata(metadata: FileValue): void {
    metadata.get('deletionTimestamp')?.fail('Kubernetes is deleting this resource; remove it from the file')
    const { labels, annotations } = metadata.fields(['name', 'labels', 'annotations', ...BOOKKEEPING])
    for (const [key, suspends] of Object.entries(SUSPENDING_ANNOTATIONS)) {
      const annotation = unlessEmpty(annotations)?.get(key)
      if (annotation?.boolean() === suspends)
        annotation.fail(`apply manages every resource that it reads; remove ${key}, or the resource`)
    }

    const cluster = unlessEmpty(labels)?.get('strimzi.io/cluster')
    if (cluster === undefined) return
    this.#cluster ??= cluster
    if (cluster.text() !== this.#cluster.text())
      cluster.fail(
        `this resource is for the cluster ${cluster.text()}, and the one at ${this.#cluster.place} for ${this.#cluster.text()}; apply them separately`,
      )
  }

  #readUser(name: FileValue, spec: FileValue): Contribution[] {
    spec.get('template')?.fail('apply writes no Kubernetes Secret; remove template')
    const { authentication, authorization, quotas } = spec.fields([
      'authentication',
      'authorization',
      'quotas',
    ])
    const hasCertificate = authentication !== undefined && usesCertificate(authentication)
    const user = hasCertificate ? `CN=${name.name()}` : name.name()
    this.#checkUnique(user, name, `user ${user} is listed twice`)
    if (authorization === undefined) this.usersWithoutAuthorization.push(user)

    const part = (
      section: SectionName,
      source: FileValue | undefined,
      read: (source: FileValue, user: string) => FileValue[],
    ): Contribution[] =>
      source === undefined ? [] : [{ section, source, user, entries: read(source, user) }]
    return [
      ...part('users', hasCertificate ? undefined : authentication, (source) => [
        this.#readLogin(name, source),
      ]),
      ...part('acls', authorization, readAcls),
      ...part('quotas', quotas, readQuotas),
    ]
  }

  #readLogin(name: FileValue, authentication: FileValue): FileValue {
    const reference = readSecretReference(authentication.get('password'), name)
    const password = authentication.withText(
      `\${directory:${this.#secretsDirectory}/${reference}}`,
      'apply reads a Secret from the file SECRET/KEY under --secrets-dir',
    )
    return name.withFields({ name, password, mechanisms: 'SCRAM-SHA-512' })
  }
}

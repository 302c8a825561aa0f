/** Lints the Helm chart, and checks what it renders against Kubernetes' schemas and the broker's config loader. */
import { readFileSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { parse, parseAllDocuments } from 'yaml'
import { loadConfig } from '../../src/broker/config/load-config.ts'
import { hasPrerequisite } from '../support/prerequisites.ts'
import { execute, tryExecuteSync } from '../support/processes.ts'
import { testDirectory } from '../support/test-directory.ts'

const ROOT = resolve(import.meta.dirname, '../..')
const CHART = `${ROOT}/deploy/helm/sluice`
const ON = { enabled: true }
const services = { registry: ON, rest: ON, connect: ON, sql: { ...ON, replicas: 2, config: { a: 1 } } }

const OWN = {
  env: [{ name: 'A', value: 'b' }],
  envFrom: [{ configMapRef: { name: 'own' } }],
  extraVolumes: [{ name: 'own', emptyDir: {} }],
  extraVolumeMounts: [{ name: 'own', mountPath: '/own' }],
  initContainers: [{ name: 'own', image: 'own' }],
  topologySpreadConstraints: [{ topologyKey: 'own', maxSkew: 1, whenUnsatisfiable: 'DoNotSchedule' }],
  affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [{ topologyKey: 'own' }] } },
}

const UNSECURED = { security: { exposeUnsecured: true } }

const COMBINATIONS = {
  defaults: {},
  single: { replicas: 1, voters: 1, services: { console: { enabled: false } } },
  platform: {
    services,
    replicas: 5,
    config: { 'log.segment.bytes': 100_000_000, 'auto.create.topics.enable': false },
    ...UNSECURED,
    external: ON,
    shared: { ...ON, type: 'NodePort', host: '10.0.0.1', port: 30_090 },
    monitoring: { podMonitors: true, alerts: true, dashboard: true, labels: { release: 'prometheus' } },
    apply: { file: { topics: [{ name: 'orders' }] }, prune: true, secret: 'users' },
  },
  secure: {
    services,
    security: ON,
    logins: { app: [{ topic: 'orders', roles: ['producer'] }] },
    racks: ON,
    antiAffinity: 'required',
    config: { 'super.users': 'User:ops' },
    shared: { ...ON, type: 'LoadBalancer', host: 'kafka.example.com', annotations: { dns: 'kafka' } },
    external: {
      ...ON,
      type: 'LoadBalancer',
      host: 'kafka-{id}.example.com',
      annotations: { dns: 'kafka-{id}' },
    },
  },
  supplied: {
    security: { ...ON, passwordSecret: 'a', nodeCertificateSecret: 'b', serviceCertificateSecret: 'c' },
    objectStore: { url: 's3://bucket/prefix', region: 'eu-west-1', credentialsSecret: 'd', keySecret: 'e' },
    backup: ON,
    tiering: ON,
    serviceAccount: { annotations: { 'eks.amazonaws.com/role-arn': 'arn:aws:iam::1:role/sluice' } },
    env: [{ name: 'SLUICE_LOG_LEVEL', value: 'warn' }],
    podAnnotations: { team: 'data' },
    storage: { className: 'fast' },
  },
  customized: {
    ...OWN,
    antiAffinity: 'required',
    commonLabels: { team: 'data' },
    commonAnnotations: { owner: 'data' },
    podLabels: { tier: 'all' },
    priorityClassName: 'high',
    nodeSelector: { pool: 'kafka' },
    podSecurityContext: { runAsUser: null, runAsGroup: null, fsGroup: null },
    serviceAccount: { create: true, name: 'brokers' },
    brokers: { podLabels: { tier: 'brokers' } },
    jobs: { ...OWN, nodeSelector: {}, serviceAccountName: 'jobs' },
    serviceDefaults: { ...OWN, serviceAccount: { annotations: { role: 'a' } } },
    services: { console: { containerSecurityContext: { readOnlyRootFilesystem: false } } },
    objectStore: { url: 's3://bucket/prefix', credentialsSecret: 'd', keySecret: 'e' },
    config: { 'object.store.path.style.access': true },
    restore: { ...ON, from: 's3://bucket/old', args: ['--at=2h'] },
  },
}

const hasTools = hasPrerequisite(
  'helm and kubernetes-validate',
  tryExecuteSync(['sh', '-c', 'command -v helm && command -v kubernetes-validate']).code === 0,
)

async function helm(command: string[], values: object): Promise<string> {
  const json = JSON.stringify({ image: 'sluice:test', ...values })
  return await execute(['helm', ...command, CHART, '--set-json', json])
}

const rendered = new Map<string, Promise<string>>()
function render(name: string): Promise<string> {
  if (!rendered.has(name)) rendered.set(name, helm(['template', 'sluice'], COMBINATIONS[name]))
  return rendered.get(name)
}

async function objectsOf(name: string, kind?: string) {
  const objects = parseAllDocuments(await render(name)).map((document) => document.toJS())
  return objects.filter((object) => object && (kind === undefined || object.kind === kind))
}

describe.skipIf(!hasTools)('the Helm chart', () => {
  const folder = testDirectory(afterAll)

  it('passes the linter, and has the version of the package', async () => {
    expect(await helm(['lint', '--strict'], COMBINATIONS.platform)).toContain('0 chart(s) failed')
    const { version } = JSON.parse(readFileSync(`${ROOT}/package.json`, 'utf8'))
    expect(parse(readFileSync(`${CHART}/Chart.yaml`, 'utf8'))).toMatchObject({ version, appVersion: version })
  })

  it("renders objects that fit Kubernetes' schemas", async () => {
    const file = `${folder}/all.yaml`
    writeFileSync(file, (await Promise.all(Object.keys(COMBINATIONS).map(render))).join('\n'))
    const stdout = await execute(['kubernetes-validate', '--strict', file])
    expect(stdout).toContain('passed for resource statefulset/sluice-sql')
  }, 300_000)

  it.each(Object.keys(COMBINATIONS))(
    'routes to the brokers that can serve its Services: %s',
    async (name) => {
      const { spec } = (await objectsOf(name, 'StatefulSet')).find(
        ({ metadata }) => metadata.name === 'sluice',
      )
      const path = COMBINATIONS[name].shared ? '/health/shared-address' : '/readyz'
      expect(spec.template.spec.containers[0].readinessProbe.httpGet.path).toBe(path)
    },
  )

  it.each(Object.keys(COMBINATIONS))('renders configs that a broker accepts: %s', async (name) => {
    const { data } = (await objectsOf(name, 'ConfigMap')).find(({ metadata }) => metadata.name === 'sluice')
    const files = { server: data['server.properties'], '/etc/sluice-key/key': 'A'.repeat(43) }
    const readFile = (path: string) => (path in files ? Buffer.from(files[path]) : null)
    const [shared] = /SHARED:\/\/\w[\w.]*:\d+/.exec(await render(name)) ?? []
    const overrides = [['node.id', '0'], ...(shared ? [['advertised.listeners', shared]] : [])]
    const loaded = loadConfig({ files: ['server'], environment: {}, overrides, readFile })
    expect(loaded).toMatchObject({ ok: true, warnings: [] })
    expect(loaded.config.statics.get('watchdog.timeout.ms')).toBe(name === 'single' ? undefined : '10000')
    expect(loaded.config.sharedListener?.host).toBe(COMBINATIONS[name].shared?.host)
  })

  it.each([
    [false, 'http://', ''],
    [
      true,
      'https://sluice-services:a%2F%40%2C@',
      ' --connect-ca /etc/sluice/ca.crt --registry-ca /etc/sluice/ca.crt',
    ],
  ])('gives the apply job its services, with security %s', async (enabled, prefix, flags) => {
    const values = { services, security: { enabled }, apply: { file: { schemas: [], connectors: [] } } }
    const [{ args, env }] = parseAllDocuments(
      await helm(['template', 'sluice', '--show-only', 'templates/apply.yaml'], values),
    )
      .map((document) => document.toJS())
      .find(({ kind }) => kind === 'Job').spec.template.spec.containers
    const secrets = env
      .filter(({ valueFrom }) => valueFrom?.secretKeyRef.key === 'services')
      .map(({ name }) => [name, 'a/@,'])

    const sluice = 'sluice() { [[ $1 != apply ]] || echo "$SLUICE_REGISTRY $SLUICE_CONNECT $*"; }'
    const stdout = await execute(['bash', '-euc', `${sluice}\n${args[2]}`], {
      env: { PATH: process.env.PATH, ...Object.fromEntries(secrets) },
    })
    expect(stdout).toBe(
      `${prefix}sluice-registry:8081 ${prefix}sluice-connect:8083 apply --file /etc/sluice-job/cluster.json --execute${flags}\n`,
    )
  })

  it('restarts the brokers for a config, and not for scaling or the rollout policy', async () => {
    const podOf = async (values: object) =>
      parseAllDocuments(await helm(['template', '--show-only', 'templates/brokers.yaml'], values))
        .map((document) => document.toJS())
        .find(({ kind }) => kind === 'StatefulSet').spec.template
    const pod = await podOf({ ...UNSECURED, external: ON })
    expect(await podOf({ ...UNSECURED, external: ON, replicas: 4, rollout: { policy: 'manual' } })).toEqual(
      pod,
    )
    expect(await podOf({ ...UNSECURED, external: ON, config: { 'num.partitions': 3 } })).not.toEqual(pod)
  })

  it.each([
    ['sluice', 'brokers', 'brokers', { pool: 'kafka' }, true],
    ['sluice-console', 'sluice-console', 'all', { pool: 'kafka' }, false],
    ['sluice-pre-upgrade', 'jobs', 'all', undefined, true],
  ])('customizes the pods of %s', async (name, serviceAccountName, tier, nodeSelector, isReadOnly) => {
    const workload = (await objectsOf('customized')).find(
      ({ metadata, spec }) => metadata.name === name && spec?.template,
    )
    const { metadata, spec } = workload.spec.template
    expect(metadata.labels).toMatchObject({ team: 'data', tier })
    expect(spec).toMatchObject({
      serviceAccountName,
      serviceAccount: serviceAccountName,
      priorityClassName: 'high',
      topologySpreadConstraints: OWN.topologySpreadConstraints,
    })
    expect(spec.nodeSelector).toEqual(nodeSelector)
    expect(Object.keys(spec.securityContext)).toEqual([
      'fsGroupChangePolicy',
      'runAsNonRoot',
      'seccompProfile',
    ])
    expect(spec.volumes).toContainEqual(OWN.extraVolumes[0])
    const rules = spec.affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution
    expect(rules.map(({ topologyKey }) => topologyKey)).toEqual(
      name === 'sluice' ? ['kubernetes.io/hostname', 'own'] : ['own'],
    )

    const [{ env, envFrom, volumeMounts, securityContext }] = spec.containers
    expect([env.at(-1), envFrom.at(-1), volumeMounts.at(-1)]).toEqual([
      ...OWN.env,
      ...OWN.envFrom,
      ...OWN.extraVolumeMounts,
    ])
    expect(securityContext).toMatchObject({
      readOnlyRootFilesystem: isReadOnly,
      allowPrivilegeEscalation: false,
    })
    expect(spec.initContainers[0]).toMatchObject({ image: 'own', securityContext })
  })

  it('labels every object, and changes no immutable field', async () => {
    for (const { metadata } of await objectsOf('customized'))
      expect(metadata).toMatchObject({ labels: { team: 'data' }, annotations: { owner: 'data' } })
    const accounts = await objectsOf('customized', 'ServiceAccount')
    expect(accounts.map(({ metadata }) => metadata.name)).toEqual(['brokers', 'sluice-console'])

    const immutable = async (name: string) =>
      (await objectsOf(name, 'StatefulSet')).map(({ spec }) => ({ ...spec, template: null }))
    expect(await immutable('customized')).toEqual(await immutable('defaults'))
  })

  it.each([
    [{ nameOverride: 'kafka' }, 'prod-kafka'],
    [{ fullnameOverride: 'kafka' }, 'kafka'],
  ])('records the name of %j in an immutable object', async (values, name) => {
    const record = parse(await helm(['template', 'prod', '--show-only', 'templates/identity.yaml'], values))
    expect(record).toMatchObject({
      metadata: { name: 'prod-name-must-not-change' },
      immutable: true,
      data: { name },
    })
  })

  it.each([
    ['safe', 'RollingUpdate', ['pre-upgrade', 'pre-rollback']],
    ['manual', 'OnDelete', null],
    ['force', 'RollingUpdate', null],
  ])('rolls out with the policy %s', async (policy, strategy, hooks) => {
    const text = await helm(['template'], { rollout: { policy } })
    expect(text).toContain(`updateStrategy: { type: ${strategy}`)
    expect(text).toContain(`POLICY=${policy}\n`)
    expect(text.match(/(?<="helm.sh\/hook":")pre-\w+/g)).toEqual(hooks)
  })

  it("restores with the brokers' access to the bucket", async () => {
    const { initContainers, containers } = (await objectsOf('customized', 'StatefulSet'))[0].spec.template
      .spec
    const { args, env, envFrom, volumeMounts } = initContainers.at(-1)
    expect(args.slice(4)).toEqual(['--from=s3://bucket/old', '--key-file=/etc/sluice-key/key', '--at=2h'])
    expect(env).toContainEqual({ name: 'SLUICE_OBJECT_STORE_PATH_STYLE_ACCESS', value: 'true' })
    expect(containers[0]).toMatchObject({ envFrom, volumeMounts })
  })

  it('includes the alerts and the dashboard', async () => {
    const [rule] = await objectsOf('platform', 'PrometheusRule')
    expect(rule.spec).toEqual(parse(readFileSync(`${ROOT}/monitoring/alerts.yml`, 'utf8')))
    const dashboard = (await objectsOf('platform', 'ConfigMap')).find(({ data }) => 'sluice.json' in data)
    expect(JSON.parse(dashboard.data['sluice.json']).uid).toBe('sluice')
  })

  it("adds the user's super users to those that the nodes and services need", async () => {
    expect((await render('secure')).match(/super\.users=.*/g)).toEqual([
      'super.users=User:admin;User:sluice-services;User:CN=sluice-node;User:ops',
    ])
  })

  it("gives the brokers an annotated service account, and the store's keys as files", async () => {
    const [{ metadata }] = await objectsOf('supplied', 'ServiceAccount')
    const pod = (await objectsOf('supplied', 'StatefulSet'))[0].spec.template.spec
    expect(metadata).toMatchObject({ name: pod.serviceAccountName, ...COMBINATIONS.supplied.serviceAccount })

    const [{ env, volumeMounts }] = pod.containers
    const { value: mountPath } = env.find(({ name }) => name === 'SLUICE_OBJECT_STORE_CREDENTIALS_PATH')
    const { name } = pod.volumes.find(({ secret }) => secret?.secretName === 'd')
    expect(volumeMounts).toContainEqual({ name, mountPath })
  })

  it('lets an existing service account read the racks', async () => {
    const text = await helm(['template', 'sluice'], { serviceAccount: { name: 'own' }, racks: ON })
    expect(text).toContain('serviceAccountName: own')
    expect(text.match(/kind: ServiceAccount(, name: \w+)?/g)).toEqual(['kind: ServiceAccount, name: own'])
  })

  it('publishes the authority without a key', async () => {
    const { data } = (await objectsOf('secure', 'ConfigMap')).find(
      ({ metadata }) => metadata.name === 'sluice-ca-certificate',
    )
    expect(data).toEqual({
      'ca.crt': expect.stringMatching(/^-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----\n$/),
    })
  })

  it.each([
    [{ topics: [] }, ['topics'], undefined],
    [{ users: [{ name: 'own' }] }, ['users'], ['own', 'app']],
    [{ users: { own: {} } }, ['users'], ['app', 'own']],
  ])(
    'adds the logins only to the sections of %j that pruning reads anyway',
    async (file, sections, users) => {
      const values = { security: ON, logins: COMBINATIONS.secure.logins, apply: { prune: true, file } }
      const { data } = parseAllDocuments(
        await helm(['template', '--show-only', 'templates/apply.yaml'], values),
      )
        .map((document) => document.toJS())
        .find(({ kind }) => kind === 'ConfigMap')
      const pruned = JSON.parse(data['cluster.json'])
      const names = pruned.users?.map?.(({ name }) => name) ?? (pruned.users && Object.keys(pruned.users))
      expect({ sections: Object.keys(pruned), users: names }).toEqual({ sections, users })
      expect(JSON.parse(data['logins.json']).acls).toEqual([
        { principal: 'app', topic: 'orders', roles: ['producer'] },
      ])
    },
  )

  it('replaces the health check of an upgrade that recovers', async () => {
    const text = await helm(['template', 'sluice', '--is-upgrade'], { recover: { from: 0 } })
    const jobs = parseAllDocuments(text)
      .map((document) => document.toJS())
      .filter((object) => object?.kind === 'Job')
    expect(jobs.map(({ metadata }) => metadata.name).sort()).toEqual(
      ['check-recovery', 'pre-rollback', 'recover-1', 'rewind', 'test'].map((name) => `sluice-${name}`),
    )
    expect(text).toContain('resourceNames: ["sluice-0","sluice-1","sluice-2"], verbs: [delete]')
  })

  it('generates no secret that is supplied', async () => {
    expect(await objectsOf('secure', 'Secret')).toHaveLength(5)
    expect(await objectsOf('supplied', 'Secret')).toEqual([])
  })

  it.each([
    [{ image: '' }, 'image is required'],
    [{ replica: 4 }, "additional properties 'replica' not allowed"],
    [{ replicas: 2 }, 'replicas (2) cannot be lower than voters (3)'],
    [{ config: { 'log.dirs': '/other' } }, '/config/log.dirs'],
    [{ serviceAccount: { name: 'a', annotations: { b: 'c' } } }, 'cannot annotate'],
    [{ restore: ON }, 'needs objectStore.url or restore.from'],
    [{ restore: { from: 's3://a' } }, 'need restore.enabled=true'],
    [{ restore: { ...ON, from: 's3://a' }, security: ON }, 'needs security.passwordSecret'],
    [{ podLabels: { 'app.kubernetes.io/name': 'a' } }, '/podLabels/'],
    [{ extraVolumes: [{ name: 'data' }] }, '/extraVolumes/0/name'],
    [{ extraVolumeMounts: [{ name: 'a', mountPath: '/data/' }] }, '/extraVolumeMounts/0/mountPath'],
    [{ fullnameOverride: 'A b' }, '/fullnameOverride'],
    [{ serviceDefaults: { serviceAccount: { create: true, name: 'a' } } }, 'both create and name'],
    [{ recover: { from: 3 } }, 'a pod from 0 to 2'],
    [{ recover: { from: 0 } }, 'needs helm upgrade'],
    [{ recover: { acceptLoss: true } }, 'needs recover.from'],
    [{ logins: { app: [] } }, 'logins needs security.enabled'],
    [{ logins: { admin: [] }, security: ON }, 'is a super user'],
    [{ backup: ON }, 'need objectStore.url'],
    [{ backup: ON, objectStore: { url: 's3://lake/prod' } }, 'needs objectStore.keySecret'],
    [{ external: { ...ON, type: 'LoadBalancer' } }, 'external.host must contain {id}'],
    [{ shared: { ...ON, type: 'LoadBalancer', host: 'kafka' } }, 'shared.type=LoadBalancer needs security'],
    [{ shared: { ...ON, type: 'NodePort', port: 30_090 } }, 'shared.type=NodePort needs security'],
    [{ external: ON }, 'external.type=NodePort needs security'],
    [{ shared: { ...ON, type: 'LoadBalancer' }, security: ON }, 'shared.host must be the name'],
    [{ ...UNSECURED, shared: { ...ON, type: 'NodePort' } }, 'set shared.port to a node port'],
    [{ shared: { ...ON, host: '$(id)' } }, '/shared/host'],
    [{ external: ON, security: ON }, 'external.host is required'],
    [{ security: { nodeCertificateSecret: 'a' } }, 'set both'],
    [{ security: { passwordSecret: 'a' } }, 'need security.enabled=true'],
    [{ security: { ...ON, nodeSubject: 'CN=other' } }, 'needs security.nodeCertificateSecret'],
    [{ security: ON, config: { 'authorizer.class.name': '' } }, 'remove authorizer.class.name'],
    [{ external: { ...ON, loadBalancerSourceRanges: ['10.0.0.0/8'] } }, 'does not restrict a NodePort'],
    [
      {
        external: {
          ...ON,
          type: 'LoadBalancer',
          host: 'kafka-{id}',
          loadBalancerSourceRanges: ['0.0.0.0/0'],
        },
      },
      'set security.exposeUnsecured=true',
    ],
  ])('refuses %j', async (values, message) => {
    await expect(helm(['template'], values)).rejects.toThrow(message)
  })
})

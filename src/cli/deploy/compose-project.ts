/** Nodes that run as the services `sluice-N` of a Compose project. */
import { type Document, isMap, isScalar, isSeq, type Node, parseDocument, visit } from 'yaml'
import { messageOf } from '../../common/errors.ts'
import { DOCKER_HOST_NAME, SERVICE_HOSTS } from '../security/compose-file.ts'
import type { DeployedNode, Deployment } from './deployment.ts'
import { emptyingScript, type Machines, type MachineTools, runScript } from './machines.ts'
import { dataDirectoriesOf } from './systemd.ts'

const DATA_VOLUME = '/data'
const LOG_LINES = 3
const DEFAULT_FILES = ['docker-compose.yml', 'docker-compose.override.yml']

/** The files that `COMPOSE_FILE` lists in a directory's .env. */
function listedFiles(deployment: Deployment, directory: string): string[] | null {
  const file = `${directory}/.env`
  const lines = deployment.has(file) ? deployment.readText(file) : ''
  const [, list] =
    [...lines.matchAll(/^\s*(?:export\s+)?COMPOSE_FILE\s*=\s*["']?([^"'#\r\n]+)/gm)].at(-1) ?? []
  return list?.trim().split(':') ?? null
}

function pathsIn(deployment: Deployment, directory: string, names: readonly string[]): string[] {
  return names
    .map((name) => (name.startsWith('/') ? name : `${directory}/${name}`))
    .filter((path) => deployment.has(path))
}

/**
 * The directory in which `docker compose` finds the project. Up to 0.4.0, the manual made the generated file a part of a project
 * in the parent directory. Compose would take that file alone for another project, with empty volumes.
 */
export function projectDirectoryOf(deployment: Deployment): string {
  const { path } = deployment
  const parent = path.slice(0, path.lastIndexOf('/')) || '/'
  const own = `${path.slice(path.lastIndexOf('/') + 1)}/docker-compose.yml`
  const files = pathsIn(deployment, parent, listedFiles(deployment, parent) ?? [])
  return files.some((file) => file.endsWith(`/${own}`) || deployment.readText(file).includes(own))
    ? parent
    : path
}

/** Null unless `sluice init` has named the project. */
export function networkOf(deployment: Deployment): string | null {
  if (!deployment.isCompose) return null
  const name = parseDocument(deployment.readText(`${deployment.path}/docker-compose.yml`)).get('name')
  return typeof name === 'string' ? `${name}_default` : null
}

/** A copy of a node's entry in one file, with the names and host ports of another node. */
function copyEntry(entry: Node, node: DeployedNode, template: DeployedNode): Node {
  const copy = entry.clone() as Node
  const names = new RegExp(`\\b(sluice|node)-${template.id}\\b`, 'g')
  const moved = (port: string): number => Number(port) + node.id - template.id
  visit(copy, {
    Scalar(_key, scalar) {
      if (typeof scalar.value === 'string') scalar.value = scalar.value.replace(names, `$1-${node.id}`)
    },
  })
  const ports = isMap(copy) ? copy.get('ports') : undefined
  for (const item of isSeq(ports) ? ports.items.filter(isScalar) : [])
    item.value = String(item.value).replace(
      /(\d+):(\d+)$/,
      (_match, outside: string, inside: string) =>
        `${moved(outside)}:${Number(inside) === template.address.port ? node.address.port : inside}`,
    )
  return copy
}

function addEntry(document: Document, node: DeployedNode, template: DeployedNode): boolean {
  let isChanged = false
  for (const key of ['services', 'volumes']) {
    const map = document.get(key)
    if (!isMap(map) || !map.has(template.host) || map.has(node.host)) continue
    const entry = map.get(template.host, true) as Node
    map.set(document.createNode(node.host), copyEntry(entry, node, template))
    isChanged = true
  }
  return isChanged
}

function removeEntry(document: Document, { host }: DeployedNode): boolean {
  let isChanged = false
  visit(document, {
    Pair(_key, { key, value }, ancestors) {
      const names = ancestors.length === 2 ? ['services', 'volumes'] : ['depends_on']
      if (!isScalar(key) || !names.includes(String(key.value))) return
      const index = isSeq(value) ? value.items.findIndex((item) => isScalar(item) && item.value === host) : -1
      if ((isMap(value) && value.delete(host)) || (isSeq(value) && index >= 0 && value.delete(index)))
        isChanged = true
    },
  })
  return isChanged
}

const serviceOf = ({ id }: DeployedNode): string => `sluice-${id}`

interface ComposeService {
  readonly restart?: string
  readonly healthcheck?: { readonly disable?: boolean }
}

/** The services that are meant to keep running. `up --wait` fails when any other, such as a migration, exits, even with code 0. */
function lastingServices(configJson: string): string[] {
  const services: Record<string, ComposeService> = JSON.parse(configJson).services
  const isLasting = ({ restart, healthcheck }: ComposeService): boolean =>
    restart === 'always' ||
    restart === 'unless-stopped' ||
    (healthcheck !== undefined && !healthcheck.disable)
  return Object.entries(services).flatMap(([name, service]) => (isLasting(service) ? [name] : []))
}

type ProjectSteps = Pick<
  Machines,
  'startStore' | 'startApplications' | 'stopApplications' | 'resetServices' | 'showLogs' | 'locateStore'
>

/** The steps that concern the project as a whole, which may have the operator's own services. */
function projectSteps(
  deployment: Deployment,
  { run, exchange, quote }: MachineTools,
  enter: string,
): ProjectSteps {
  const nodes = (): string[] => deployment.nodes().map(serviceOf)
  // An S3-compatible server can be one of those services.
  const endpoint = deployment.nodes()[0]?.configs['object.store.endpoint'] ?? ''
  const [, store] = /^\w+:\/\/([\w-]+)(?:[:/]|$)/.exec(endpoint) ?? []
  const ifDefined = (service: string, script: string): string =>
    `${enter} && if docker compose --profile platform config --services | grep -qx ${service}; then ${script}; fi`

  return {
    async startStore() {
      if (store !== undefined)
        await run(ifDefined(store, `docker compose up --detach --wait --no-recreate ${store}`))
    },
    async startApplications(timeoutMs) {
      await run(`${enter} && docker compose up --detach --no-recreate`)
      const services = lastingServices(await exchange(`${enter} && docker compose config --format json`, ''))
      const wait = `--wait --wait-timeout ${Math.ceil(timeoutMs / 1_000)}`
      await run(
        `${enter} && docker compose up --detach ${wait} --no-recreate --no-deps ${services.join(' ')}`,
      )
    },
    stopApplications: () =>
      run(
        `${enter} && all=$(docker compose --profile platform ps --services) && others=$(echo "$all" | grep -vxE ${quote([...nodes(), store ?? ''].join('|'))} || true) && ` +
          'if [ -n "$others" ]; then docker compose --profile platform stop $others; fi',
      ),
    resetServices: () =>
      run(
        ifDefined(
          'sql',
          `COMPOSE_PROGRESS=quiet docker compose --profile platform run --rm --no-deps -T sql rm -rf ${DATA_VOLUME}/sql </dev/null`,
        ),
      ),
    async showLogs() {
      const names = nodes().join(' ')
      const list = `docker compose ps --all --services --status exited --status restarting ${names}`
      const exited = await exchange(
        `${enter} && docker compose logs --tail ${LOG_LINES} ${names} >&2 && ${list}`,
        '',
      )
      return exited.trim() === ''
    },
    async locateStore(url) {
      if (!url.startsWith('http:')) return url
      const format = quote('{{range .NetworkSettings.Networks}}{{.IPAddress}} {{end}}')
      const inspect = `docker inspect --format ${format} $(docker compose ps --quiet ${store})`
      const [address] = store === undefined ? [] : (await exchange(ifDefined(store, inspect), '')).split(/\s/)
      return address
        ? url.replace(`//${store}`, `//${address}`)
        : url.replace(`//${DOCKER_HOST_NAME}`, '//localhost')
    },
  }
}

export function composeProject(deployment: Deployment, tools: MachineTools): Machines {
  const { run, quote } = tools
  const directory = projectDirectoryOf(deployment)
  const enter = `cd ${quote(directory)}`
  const inProject = (script: string): Promise<void> => run(`${enter} && ${script}`)
  const compose = (words: string): Promise<void> => inProject(`docker compose ${words}`)

  /** Edits every file of the project, because a node's backups or limits may be in an override. It keeps the operator's changes. */
  const editFiles = (edit: (document: Document) => boolean): void => {
    const listed = pathsIn(deployment, directory, listedFiles(deployment, directory) ?? DEFAULT_FILES)
    const edited = [...new Set([`${deployment.path}/docker-compose.yml`, ...listed])].flatMap((file) => {
      try {
        const document = parseDocument(deployment.readText(file))
        if (document.errors.length > 0) throw document.errors[0]
        return edit(document)
          ? [{ file, text: document.toString({ lineWidth: 0, flowCollectionPadding: false }) }]
          : []
      } catch (error) {
        throw new Error(`cannot edit ${file}: ${messageOf(error)}`)
      }
    })
    for (const { file, text } of edited) deployment.files.replace(file, text)
  }

  return {
    check: () =>
      inProject(`docker compose ps --services | grep -q '^sluice-'`).catch((cause: unknown) => {
        throw new Error(
          `Docker Compose finds no running node in ${directory}. If "docker compose ls" shows the cluster, set COMPOSE_PROJECT_NAME to its name`,
          { cause },
        )
      }),
    ...projectSteps(deployment, tools, enter),
    startNodes(nodes) {
      const services = nodes.map(serviceOf).join(' ')
      const up = `up --detach --no-recreate ${services}`
      // A stopped container cannot start once `down` has removed its network. `rm` spares running containers and all volumes.
      return compose(up).catch(() => compose(`rm --force ${services} && docker compose ${up}`))
    },
    prepare: async () => {},
    runBeside(node, action, script) {
      // A second container with the node's host name could receive the connections of its peers.
      const service = serviceOf(node)
      const isRunning = `docker compose ps --services --status running </dev/null | grep -qx ${service}`
      const shell = `${enter} && if ${isRunning}; then verb=exec; else verb='run --rm --no-deps'; fi && COMPOSE_PROGRESS=quiet docker compose $verb -T ${service} sh -es`
      // A node keeps using the volume if that has its data, whatever its config says.
      const directories = new Set([...dataDirectoriesOf(node.configs, DATA_VOLUME), DATA_VOLUME])
      return runScript(tools, shell, [...directories], script, `${action} failed on node ${node.id}`)
    },
    define: (node, template) => editFiles((document) => addEntry(document, node, template)),
    start: (node) => compose(`up --detach --no-deps --no-recreate ${serviceOf(node)}`),
    stop: (node) => compose(`stop ${serviceOf(node)}`),
    disable: (node) => compose(`rm --stop --force ${serviceOf(node)}`),
    forget: (node) => editFiles((document) => removeEntry(document, node)),
    saveVoters: async () => {},
    describeData: (node) => `the volume of ${serviceOf(node)}`,
    emptyData: (node) =>
      compose(`run --rm --no-deps -T ${serviceOf(node)} sh -ec ${quote(emptyingScript(DATA_VOLUME, quote))}`),
    runAsNode: (node, script, inputFile) =>
      compose(`exec -T ${serviceOf(node)} sh -ec ${quote(script)} < ${quote(inputFile)}`),
    restartServices: () =>
      inProject(
        `all=$(docker compose --profile platform ps --services) && running=$(echo "$all" | grep -xE ${quote(SERVICE_HOSTS.join('|'))} || true) && ` +
          'if [ -n "$running" ]; then docker compose --profile platform restart --no-deps $running; fi',
      ),
  }
}

/** `sluice init`: the directory of `sluice security init`, with backups, metrics and the rest of the production checklist. */

import { type Command, InvalidArgumentError, Option } from 'commander'
import { formatAddress, isLoopback, splitAddress } from '../../common/address.ts'
import { withoutUnits } from '../../common/config/units.ts'
import { messageOf } from '../../common/errors.ts'
import { SOFTWARE_VERSION } from '../../protocol/software-version.ts'
import { limits } from '../../runtime/limits.ts'
import { parseStoreUrl } from '../../runtime/objects/object-store.ts'
import type { Terminal } from '../../runtime/terminal.ts'
import type { CliContext } from '../context.ts'
import { outputOption } from '../grammar/flags.ts'
import { type OutputFormat, printResult } from '../output.ts'
import { profilePath } from '../profile.ts'
import { promptOf } from '../safeguards.ts'
import {
  type Address,
  CLIENT_PORT_DEFAULT,
  CONTROLLER_PORT_OFFSET,
  composeLayout,
  hostsLayout,
  INSTALLED_DIRECTORY,
  METRICS_PORT_OFFSET,
  REPLICATION_PORT_OFFSET,
  SHARED_PORT_OFFSET,
} from '../security/cluster-layout.ts'
import {
  BACKUPS_DIRECTORY,
  CONTAINER_BACKUPS_URL,
  composeFile,
  DOCKER_HOST_NAME,
} from '../security/compose-file.ts'
import { CERTIFICATE_DAYS, collectHosts, numberUpTo, type SecurityHost } from '../security/security.ts'
import { type Configs, section } from '../security/templates.ts'
import { BALANCER_FILE, balancerConfig } from './balancer.ts'
import { LAUNCHER } from './launcher.ts'
import { DATA_DIRECTORY, HIDDEN_DIRECTORIES, installFiles, SHARED_USER_ID } from './systemd.ts'

interface Flags {
  readonly compose?: boolean
  readonly hosts?: readonly string[]
  readonly address?: Address
  readonly advertise?: string
  readonly nodes?: number
  readonly backup?: string
  readonly region?: string
  readonly endpoint?: string
  readonly bucketCredentials?: string
  readonly retention: string
  readonly image?: string
  readonly project?: string
  readonly services?: boolean
  readonly port: number
  readonly profile?: string
  readonly output: OutputFormat
}

const NODES_MIN = 3
/** The services of Compose are published about 1,000 ports below the first node. */
const PORT_MIN = 2_048
const BACKUP_KEY_BYTES = 32
const CREDENTIALS_FILE = 'bucket.credentials'
/** The containers' user writes here. With the setgid bit, its files belong to the operator's group, who can then read them. */
const BACKUPS_MODE = 0o2777

function matching(pattern: RegExp, expected: string): (text: string) => string {
  return (text) => {
    if (!pattern.test(text)) throw new InvalidArgumentError(`expected ${expected}.`)
    return text
  }
}

const parseProject = matching(/^[a-z0-9][a-z0-9_-]*$/, 'a project name that `docker compose ls` shows')

/** A name or an address at which clients can reach a machine. */
function parseHost(text: string): string {
  const host = text.replace(/^\[(.*)\]$/, '$1')
  const isValid =
    /^\w[\w.-]*$/.test(host) || (/^[\da-f:]+$/i.test(host) && URL.canParse(`//[${host}]`, 'http://a'))
  if (!isValid || /^[0.:]+$/.test(host))
    throw new InvalidArgumentError('expected the host name or IP address that clients use, without a port.')
  return host
}

function parseSharedAddress(text: string): Address {
  const address = splitAddress(text)
  if (!address?.host) throw new InvalidArgumentError('expected HOST:PORT, such as kafka.example.com:9092.')
  return { host: parseHost(address.host), port: numberUpTo(65_535)(String(address.port)) }
}

/** Asks a person who has not said where the cluster runs. */
async function withAnswers(terminal: Terminal, flags: Flags): Promise<Flags> {
  if (flags.compose || flags.hosts) return flags
  const prompt = promptOf(terminal)
  if (prompt === undefined) throw new Error('say where the cluster runs, with --compose or --hosts A,B,C')
  const ask = async (question: string): Promise<string | undefined> =>
    (await prompt(`${question}: `)).trim() || undefined

  const hosts = await ask('Hosts, separated by commas (empty for Docker Compose on this machine)')
  const otherwise = hosts
    ? ', or file:///DIRECTORY that all hosts share'
    : ' (empty for a directory on this machine)'
  const backup = flags.backup ?? (await ask(`Backups go to s3://BUCKET/PREFIX${otherwise}`))
  const isBucket = backup?.startsWith('s3:') === true
  const region = flags.region ?? (isBucket ? await ask("The bucket's region") : undefined)
  const bucketCredentials =
    flags.bucketCredentials ??
    (isBucket ? await ask("A file with the bucket's keys (empty for an IAM role)") : undefined)
  const project =
    flags.project ??
    (hosts ? undefined : await ask('A Compose project whose data to keep (empty for a new cluster)'))
  return {
    ...flags,
    ...(hosts ? { hosts: collectHosts(hosts, undefined) } : { compose: true }),
    ...(backup && { backup }),
    ...(region && { region }),
    ...(bucketCredentials && { bucketCredentials }),
    ...(project && { project: parseProject(project) }),
  }
}

function checkFlags({ compose, hosts, nodes, backup, port, ...flags }: Flags, isInImage: boolean): void {
  if ((hosts?.length ?? nodes ?? NODES_MIN) < NODES_MIN)
    throw new Error(`production needs at least ${NODES_MIN} nodes; for fewer, use "sluice security init"`)
  if (port < PORT_MIN) throw new Error(`--port must be at least ${PORT_MIN}`)
  if (!compose && (nodes ?? flags.project ?? flags.services) !== undefined)
    throw new Error('--nodes, --project and --services are only for --compose')
  if (isInImage && flags.profile !== undefined)
    throw new Error(
      '--profile would be saved in this container, and lost; the script DIR/sluice has the login',
    )
  withoutUnits({ 'log.retention.ms': flags.retention })

  if (backup === undefined && !compose)
    throw new Error(
      'say where the backups go, with --backup s3://BUCKET/PREFIX or --backup file:///DIRECTORY',
    )
  let isBucket = false
  try {
    isBucket = backup !== undefined && parseStoreUrl(backup).kind === 's3'
  } catch (error) {
    throw new Error(`--backup: ${messageOf(error)}`)
  }
  if (compose && backup !== undefined && !isBucket)
    throw new Error(
      `with --compose, --backup takes a bucket. For a directory, leave it out, and mount the storage at DIR/${BACKUPS_DIRECTORY}`,
    )
  if (!isBucket && (flags.region ?? flags.endpoint ?? flags.bucketCredentials) !== undefined)
    throw new Error('--region, --endpoint and --bucket-credentials need --backup s3://BUCKET/PREFIX')
  if (
    flags.endpoint !== undefined &&
    !(/^https?:\/\/[^@\s]+$/.test(flags.endpoint) && URL.canParse(flags.endpoint))
  )
    throw new Error('--endpoint: expected an http or https URL without a login')
}

/** The directory of a `file://` backup. */
function backupDirectoryOf({ backup }: Flags): string | undefined {
  return backup?.startsWith('file://') ? backup.slice('file://'.length) : undefined
}

/** Refuses the places that the nodes cannot reach, although the operator can. */
function checkBackupPlace(flags: Flags, { files }: SecurityHost): void {
  const directory = backupDirectoryOf(flags)
  const isBelow = (parent: string): boolean =>
    directory !== undefined && `${files.absolutePath(directory)}/`.startsWith(`${parent}/`)
  if (isBelow(DATA_DIRECTORY))
    throw new Error(`--backup must be outside ${DATA_DIRECTORY}, which holds a node's data`)
  const hidden = HIDDEN_DIRECTORIES.find(isBelow)
  if (hidden !== undefined)
    throw new Error(
      `--backup: the service cannot see ${hidden}; mount the storage elsewhere, as in file:///mnt/backups`,
    )

  // On hosts, that can be a gateway on each of them.
  const url = flags.compose && flags.endpoint !== undefined ? new URL(flags.endpoint) : null
  if (url === null || !(isLoopback(url.hostname) || ['0.0.0.0', '[::]'].includes(url.hostname))) return
  const port = url.port && `:${url.port}`
  throw new Error(
    `--endpoint: in a node's container, ${url.hostname} is that container. For a server on this machine that listens on all addresses, use ${url.protocol}//${DOCKER_HOST_NAME}${port}. For a service of the project, use its name`,
  )
}

function checkAddresses({ hosts, address, advertise, port }: Flags): void {
  if (hosts && advertise !== undefined)
    throw new Error(
      '--advertise is only for --compose; for a load balancer before the hosts, use --address HOST:PORT',
    )
  if (address === undefined) return
  if (!hosts)
    throw new Error(
      '--address is only for --hosts; to serve other machines from Compose, use --advertise HOST',
    )

  const offsets = [
    0,
    SHARED_PORT_OFFSET,
    REPLICATION_PORT_OFFSET,
    METRICS_PORT_OFFSET,
    CONTROLLER_PORT_OFFSET,
  ]
  if (hosts.includes(address.host) && offsets.includes(address.port - port))
    throw new Error(
      `--address: the node on ${address.host} has the port ${address.port} itself; give the load balancer another, as in ${formatAddress({ ...address, port: port + 1 })}`,
    )
}

function productionConfigs({
  compose,
  backup,
  region,
  endpoint,
  bucketCredentials,
  retention,
  port,
}: Flags): Configs {
  return {
    // The image has its own defaults for these two.
    ...(!compose && {
      'log.dirs': DATA_DIRECTORY,
      'observability.listener': `:${port + METRICS_PORT_OFFSET}`,
    }),
    'log.retention.ms': retention,
    'object.store.url': backup ?? CONTAINER_BACKUPS_URL,
    ...(region && { 'object.store.region': region }),
    ...(endpoint && { 'object.store.endpoint': endpoint }),
    ...(bucketCredentials && {
      'object.store.credentials.path': `${INSTALLED_DIRECTORY}/${CREDENTIALS_FILE}`,
    }),
    'backup.enable': 'true',
    'backup.key.file': `${INSTALLED_DIRECTORY}/backup.key`,
  }
}

function readCredentials({ files }: SecurityHost, path: string): string {
  const text = files.read(path)?.toString()
  if (text === undefined) throw new Error(`--bucket-credentials: ${path} does not exist`)
  if (!/aws_access_key_id/i.test(text) || !/aws_secret_access_key/i.test(text))
    throw new Error(
      `--bucket-credentials: ${path} needs the lines AWS_ACCESS_KEY_ID=… and AWS_SECRET_ACCESS_KEY=…, in UTF-8`,
    )
  return text
}

/** The suffix keeps two directories of one name from taking over each other's containers and volumes. */
function newProjectName(directory: string, suffix: string): string {
  const words = directory
    .slice(directory.lastIndexOf('/'))
    .toLowerCase()
    .match(/[a-z0-9]+/g) ?? ['sluice']
  return [...words, suffix].join('-')
}

function nextSteps(dir: string, flags: Flags, image: string | undefined, { quote }: SecurityHost): string[] {
  const { compose, project, backup, address, advertise } = flags
  const sluice = quote(`${dir.replace(/^-/, './-').replace(/\/+$/, '')}/sluice`)
  const shared = backupDirectoryOf(flags)
  const machines =
    'Each host needs Sluice installed, systemd, and your ssh login with sudo. This is a new cluster: a host that has a node of another one is refused.'
  const newCluster =
    'This is a new, empty cluster. To keep the data of one that exists, write another directory with --project.'
  const takeOver = [
    `It takes over the volumes of the project ${project}, but not its configs. If you have changed those, above all the retention, repeat that in node-*/server.properties first.`,
    'Its applications need TLS and a login from now on. Stop the old containers, which keeps their volumes:',
    `  docker compose --project-name ${project} --profile platform --profile demo down`,
  ]
  return [
    `Wrote a production deployment to ${dir}. Keep a private copy on another machine: without backup.key, no backup can be read.`,
    ...(image === undefined ? [] : [`It runs the image ${image}, which .env names.`]),
    ...(backup === undefined
      ? [
          `Backups go to ${dir}/${BACKUPS_DIRECTORY}. Mount another machine's storage there, or they share the cluster's disk.`,
        ]
      : []),
    ...(shared === undefined
      ? []
      : [
          `Mount ${shared} on each host. The nodes run as user id ${SHARED_USER_ID}, so give it to them: chown ${SHARED_USER_ID} ${quote(shared)}`,
        ]),
    ...(address === undefined
      ? []
      : [
          `Applications connect to ${formatAddress(address)}. Run HAProxy there, with ${dir}/${BALANCER_FILE}.`,
        ]),
    ...(advertise === undefined
      ? []
      : [`The brokers' ports are open to other machines. This machine too must reach them at ${advertise}.`]),
    ...(project === undefined ? [compose ? newCluster : machines] : takeOver),
    'Start the cluster, check it, and rehearse a restore:',
    `  ${sluice} deploy start`,
    `  ${sluice} doctor${compose ? ' --skip hosts' : ''}`,
    `  ${sluice} deploy rehearse`,
  ]
}

async function init(
  { terminal, world }: CliContext,
  host: SecurityHost,
  dir: string,
  given: Flags,
): Promise<void> {
  const { files } = host
  const isInImage = terminal.environment.SLUICE_CONTAINER_DEFAULTS === 'true'
  if (dir.trim() === '') throw new Error('the name of the directory is empty')
  const flags = await withAnswers(terminal, given)
  checkFlags(flags, isInImage)
  checkAddresses(flags)
  checkBackupPlace(flags, host)

  const { OWNER_ONLY, SecurityDirectory } = await import('../security/security-directory.ts')
  const directory = new SecurityDirectory({ ...world, files }, dir)
  const { path } = directory
  const { hosts, port, address, bucketCredentials } = flags
  const layout = hosts
    ? hostsLayout(hosts, port, address)
    : composeLayout(flags.nodes ?? NODES_MIN, port, flags.advertise)
  const project = hosts
    ? null
    : (flags.project ?? newProjectName(path, world.random.bytes(3).toString('hex')))
  const image = flags.image ?? (flags.compose || isInImage ? `sluice:${SOFTWARE_VERSION}` : undefined)
  if (image !== undefined && path.includes(':'))
    throw new Error(
      `Docker cannot mount a path with a colon; choose another directory, such as ${path.replaceAll(':', '-')}`,
    )
  const configs = productionConfigs(flags)
  const userId = backupDirectoryOf(flags) === undefined ? undefined : SHARED_USER_ID
  const reachesHost = flags.endpoint?.includes(`//${DOCKER_HOST_NAME}`) === true
  const backupKey = `${world.random.bytes(BACKUP_KEY_BYTES).toString('base64')}\n`

  await directory.create(layout, {
    validDays: CERTIFICATE_DAYS,
    composeFile: project === null ? null : composeFile(layout.nodes, port, project, reachesHost),
    profileFile: flags.profile === undefined ? null : profilePath(terminal.environment, flags.profile),
    production: {
      properties: `\n${section('Topics keep records this long unless they say otherwise. A restore point is written every minute.', configs)}`,
      files: {
        'backup.key': backupKey,
        ...(bucketCredentials && { [CREDENTIALS_FILE]: readCredentials(host, bucketCredentials) }),
        ...(hosts && installFiles(configs, userId)),
      },
    },
  })
  files.create(`${path}/backup.key`, backupKey, OWNER_ONLY.file)
  files.create(`${path}/sluice`, LAUNCHER, OWNER_ONLY.directory)
  if (image !== undefined)
    files.create(
      `${path}/.env`,
      `SLUICE_IMAGE=${image}\n${flags.services ? 'COMPOSE_PROFILES=platform\n' : ''}`,
      OWNER_ONLY.file,
    )
  if (hosts && address) {
    const servers = hosts.map((name, index) => ({
      id: index + 1,
      host: name,
      port: port + SHARED_PORT_OFFSET,
    }))
    const config = balancerConfig(address, port + METRICS_PORT_OFFSET, servers)
    files.create(`${path}/${BALANCER_FILE}`, config, OWNER_ONLY.file)
  }
  if (project !== null) files.makeDirectory(`${path}/${BACKUPS_DIRECTORY}`, BACKUPS_MODE)

  await printResult(terminal, flags.output, nextSteps(dir, flags, image, host), { directory: path, project })
}

export function addInitCommand(program: Command, context: CliContext, host: SecurityHost): void {
  program
    .command('init')
    .description('write a production deployment, with TLS, logins, ACLs, backups and metrics')
    .argument('<dir>', 'a new or empty directory')
    .addOption(
      new Option('--compose', 'run the nodes with Docker Compose on this machine').conflicts('hosts'),
    )
    .option(
      '--hosts <hosts>',
      'run one node on each of these hosts, separated by commas; repeatable',
      collectHosts,
    )
    .option(
      '--address <host:port>',
      'on hosts, also serve clients through a load balancer at this address',
      parseSharedAddress,
    )
    .option(
      '--advertise <address>',
      "on Compose, also serve other machines, at this machine's name or IP address",
      parseHost,
    )
    .option(
      '--backup <url>',
      `s3://BUCKET/PREFIX, or file:///DIRECTORY that all hosts share (default on Compose: DIR/${BACKUPS_DIRECTORY})`,
    )
    .option('--region <name>', "the bucket's region")
    .option('--endpoint <url>', 'an S3-compatible server')
    .option(
      '--bucket-credentials <path>',
      'a file with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY (default: an IAM role)',
    )
    .option(
      '--retention <time>',
      'how long topics keep records by default, or -1 for ever',
      matching(/^(-1|([1-9]\d*[smhdw])+)$/, 'a time with a unit, such as 30d, or -1'),
      '7d',
    )
    .option(
      '--image <name>',
      `the image of the containers and of DIR/sluice (default: sluice:${SOFTWARE_VERSION})`,
      matching(/^\w[\w.:/@-]*$/, 'the name of an image'),
    )
    .option('--project <name>', 'take over the data of this Compose project', parseProject)
    .option(
      '--services',
      'on Compose, also run the console, the Schema Registry, the REST Proxy, Connect and SQL',
    )
    .option(
      '--nodes <n>',
      `number of nodes on Compose (default: ${NODES_MIN})`,
      numberUpTo(limits.localNodesMax),
    )
    .option(
      '--port <port>',
      'client port of the first node; all other ports move with it',
      numberUpTo(65_535 - CONTROLLER_PORT_OFFSET - limits.localNodesMax),
      CLIENT_PORT_DEFAULT,
    )
    .option('--profile <name>', "also save the admin's login as this profile")
    .addOption(outputOption())
    .action((dir: string, flags: Flags) => init(context, host, dir, flags))
}

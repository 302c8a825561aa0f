/** The directory of `sluice security`: a certificate authority, and the files of the nodes and clients that it serves. */

import {
  SCRAM_ITERATIONS_MIN,
  type ScramMechanism,
  scramMechanismByName,
} from '../../protocol/scram-mechanisms.ts'
import type { Clock } from '../../runtime/clock.ts'
import type { PrivateFiles } from '../../runtime/private-files.ts'
import type { Random } from '../../runtime/random.ts'
import { randomSalt, saltPassword } from '../../security/sasl/scram-keys.ts'
import { createAuthority, issueCertificate, type KeyPair } from '../../security/tls/certificates.ts'
import { type CertificateFacts, describeCertificate } from '../../security/tls/key-stores.ts'
import { type ClusterLayout, INSTALLED_DIRECTORY, LOOPBACK } from './cluster-layout.ts'
import { publishedServiceUrls, SERVICE_HOSTS, SERVICES_DIRECTORY } from './compose-file.ts'
import {
  ADMIN,
  adminProperties,
  certificateClientProperties,
  MECHANISM,
  NODE_NAME,
  nodeClientProperties,
  SERVICE_NAME,
  SERVICES_USER,
  serverProperties,
  servicesProperties,
  withProperties,
} from './templates.ts'

export interface SecurityWorld {
  readonly clock: Clock
  readonly random: Random
  readonly files: PrivateFiles
}

interface CreateOptions {
  readonly validDays: number
  /** The content of docker-compose.yml, if the nodes run in containers. */
  readonly composeFile: string | null
  /** The path of a second copy of admin.properties. */
  readonly profileFile: string | null
  /** What `sluice init` adds to each node: lines of server.properties, and files. */
  readonly production?: { readonly properties: string; readonly files: Readonly<Record<string, string>> }
}

export const OWNER_ONLY = { directory: 0o700, file: 0o600 }
/**
 * A container may run under any user id, so what it mounts is readable by all. On the host, the owner-only
 * directory above keeps other users out.
 */
export const MOUNTED = { directory: 0o755, file: 0o644 }
const PASSWORD_BYTES = 24
const CONTAINER_HINT =
  'If "sluice" is an alias for "docker compose exec", run "unalias sluice". From the image, run: docker run --rm -it --user "$(id -u):$(id -g)" -v "$PWD:$PWD" -w "$PWD" IMAGE COMMAND'

export function generatePassword(random: Random): string {
  return random.bytes(PASSWORD_BYTES).toString('hex')
}

function keyStoreOf({ key, certificate }: KeyPair): string {
  return key + certificate
}

export class SecurityDirectory {
  readonly path: string
  readonly #world: SecurityWorld

  constructor(world: SecurityWorld, path: string) {
    this.#world = world
    this.path = world.files.absolutePath(path)
  }

  async create(layout: ClusterLayout, options: CreateOptions): Promise<void> {
    const { validDays, composeFile, profileFile, production } = options
    const { clock, random, files } = this.#world
    if (files.list(this.path)?.length)
      throw new Error(
        `${this.path} is not empty, and nothing was changed; choose another ${production ? 'directory' : '--dir'}`,
      )
    if (profileFile !== null && files.read(profileFile) !== null)
      throw new Error(`${profileFile} exists, and nothing was changed; choose another --profile`)

    const nowMs = clock.wallMs()
    // The suffix tells the authorities of two clusters apart, also while a trust store holds both.
    const authority = createAuthority({ name: `sluice-ca-${random.bytes(4).toString('hex')}`, nowMs })
    // Everything that can be refused comes before the first write.
    const nodes = layout.nodes.map((node) => ({
      ...node,
      keys: issueCertificate(authority, { name: NODE_NAME, hosts: node.hosts, nowMs, validDays }),
    }))

    const password = generatePassword(random)
    const servicesPassword = generatePassword(random)
    const credentials = {
      [ADMIN]: await initialCredential(ADMIN, password, random),
      ...(composeFile !== null && {
        [SERVICES_USER]: await initialCredential(SERVICES_USER, servicesPassword, random),
      }),
    }

    const admin = adminProperties(
      this.path,
      layout.bootstrap,
      password,
      publishedServiceUrls(composeFile ?? ''),
    )
    this.#writeAll(this.path, OWNER_ONLY, {
      '.gitignore': '*\n',
      'ca.key': authority.key,
      'ca.pem': authority.certificate,
      'admin.properties': admin,
      ...(composeFile !== null && { 'docker-compose.yml': composeFile }),
    })
    for (const node of nodes)
      this.#writeAll(`${this.path}/${node.name}`, composeFile === null ? OWNER_ONLY : MOUNTED, {
        'ca.pem': authority.certificate,
        'node.pem': keyStoreOf(node.keys),
        'server.properties': serverProperties(node, credentials) + (production?.properties ?? ''),
        ...(node.runtimeDirectory === INSTALLED_DIRECTORY && {
          'client.properties': nodeClientProperties(node.configs),
        }),
        ...production?.files,
      })
    if (composeFile !== null) {
      const hosts = [...SERVICE_HOSTS, ...LOOPBACK]
      this.#writeAll(`${this.path}/${SERVICES_DIRECTORY}`, MOUNTED, {
        'ca.pem': authority.certificate,
        'service.pem': keyStoreOf(
          issueCertificate(authority, { name: SERVICE_NAME, hosts, nowMs, validDays }),
        ),
        'client.properties': servicesProperties(layout.nodes, servicesPassword),
      })
    }

    if (profileFile === null) return
    files.makeDirectory(profileFile.slice(0, profileFile.lastIndexOf('/')), OWNER_ONLY.directory)
    // With the authority in it, the profile still works after the directory has moved.
    const inline = { 'ssl.truststore.location': null, 'ssl.truststore.certificates': authority.certificate }
    files.create(profileFile, production ? withProperties(admin, inline) : admin, OWNER_ONLY.file)
  }

  /** The content of node.pem for a further node. */
  issueNode(hosts: readonly string[], validDays: number): string {
    const nowMs = this.#world.clock.wallMs()
    return keyStoreOf(issueCertificate(this.#authority(), { name: NODE_NAME, hosts, nowMs, validDays }))
  }

  /** Gives every node, and the services, a new key and a certificate for the same hosts. */
  renew(validDays: number): { readonly file: string; readonly certificate: CertificateFacts }[] {
    const { clock, files } = this.#world
    const authority = this.#authority()
    const names = (files.list(this.path) ?? []).filter((name) => /^node(-\d+)?$/.test(name)).sort()
    if (names.length === 0) throw new Error(`${this.path} holds no node directories`)

    const serviceFile = `${this.path}/${SERVICES_DIRECTORY}/service.pem`
    const holders = names.map((node) => ({ name: NODE_NAME, file: `${this.path}/${node}/node.pem` }))
    if (files.read(serviceFile) !== null) holders.push({ name: SERVICE_NAME, file: serviceFile })
    const renewed = holders.map(({ name, file }) => {
      const hosts = this.#certificateIn(file).alternativeNames.map((host) => host.replace(/^[^:]+:/, ''))
      return {
        file,
        keys: issueCertificate(authority, { name, hosts, nowMs: clock.wallMs(), validDays }),
      }
    })
    for (const { file, keys } of renewed) files.replace(file, keyStoreOf(keys))
    return renewed.map(({ file, keys }) => ({ file, certificate: describeCertificate(keys.certificate) }))
  }

  /** Returns the client's principal and the directory of its files. */
  issueClient(name: string, validDays: number): { readonly principal: string; readonly directory: string } {
    if (!/^\w[\w.@-]*$/.test(name))
      throw new Error(`${JSON.stringify(name)} is not a client name; use letters, digits and . _ @ -`)
    if (name === NODE_NAME) throw new Error(`${NODE_NAME} is the name of the nodes, which are super users`)
    const { clock, files } = this.#world
    const authority = this.#authority()
    const directory = `${this.path}/clients/${name}`
    if (files.list(directory) !== null)
      throw new Error(`${directory} exists; move it away to issue a new certificate`)
    const keys = issueCertificate(authority, { name, nowMs: clock.wallMs(), validDays })
    this.#writeAll(directory, OWNER_ONLY, {
      'ca.pem': authority.certificate,
      'client.pem': keyStoreOf(keys),
      'client.properties': certificateClientProperties(directory, `${directory}/client.pem`),
    })
    return { principal: `User:${describeCertificate(keys.certificate).subject}`, directory }
  }

  #writeAll(directory: string, modes: typeof OWNER_ONLY, contents: Readonly<Record<string, string>>): void {
    const { files } = this.#world
    try {
      files.makeDirectory(directory, modes.directory)
    } catch (cause) {
      if ((cause as NodeJS.ErrnoException).code !== 'EACCES') throw cause
      throw new Error(`cannot create ${directory}: permission denied. ${CONTAINER_HINT}`, { cause })
    }
    for (const [name, content] of Object.entries(contents))
      files.create(`${directory}/${name}`, content, modes.file)
  }

  #authority(): KeyPair {
    const file = `${this.path}/ca.pem`
    const { notAfterMs } = this.#certificateIn(file)
    if (notAfterMs < this.#world.clock.wallMs())
      throw new Error(`the authority in ${file} expired at ${new Date(notAfterMs).toISOString()}`)
    return { certificate: this.#read(file), key: this.#read(`${this.path}/ca.key`) }
  }

  #certificateIn(file: string): CertificateFacts {
    const text = this.#read(file)
    try {
      return describeCertificate(text)
    } catch {
      throw new Error(`${file} holds no valid certificate`)
    }
  }

  #read(file: string): string {
    const content = this.#world.files.read(file)
    if (content === null)
      throw new Error(`${file} does not exist; --dir must name a directory from "sluice security init"`)
    return content.toString('utf8')
  }
}

/** Salted, so that the nodes' files do not hold the password itself. */
export async function initialCredential(user: string, password: string, random: Random): Promise<string> {
  const mechanism = scramMechanismByName(MECHANISM) as ScramMechanism
  const salt = randomSalt(random)
  const salted = await saltPassword(mechanism, password, salt, SCRAM_ITERATIONS_MIN)
  return `${MECHANISM}=[name=${user},iterations=${SCRAM_ITERATIONS_MIN},salt=${salt.toString('base64')},saltedpassword=${salted.toString('base64')}]`
}

/** Installs buf, other clients and public schemas outside the checkout. */
import { existsSync, mkdirSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { executeForBytes, executeSync } from '../../../support/processes.ts'

const NPM_INSTALL = ['npm', 'install', '--prefix', '.', '--ignore-scripts', '--no-audit']
const PIP_INSTALL = ['python3', '-m', 'pip', 'install', '-q', '--target', '.']

function install(name: string, marker: string, ...command: string[]): string {
  const directory = join(tmpdir(), 'sluice-interop', name)
  mkdirSync(directory, { recursive: true })
  if (!existsSync(join(directory, marker))) executeSync(command, { cwd: directory, stdio: 'inherit' })
  return directory
}

function nodePeers(): string {
  const packages = ['@bufbuild/buf@1.76.0', '@confluentinc/schemaregistry@1.10.1']
  return install('serde-node', 'node_modules/@confluentinc', ...NPM_INSTALL, ...packages)
}

export function requirePeer(name: string) {
  return createRequire(join(nodePeers(), 'index.js'))(name)
}

/** Compiles the files under `directory`, and returns a FileDescriptorSet that includes their imports. */
export function buf(directory: string): Buffer {
  const words = ['build', '--as-file-descriptor-set', '--exclude-source-info', '-o', '-']
  const program = join(nodePeers(), 'node_modules/@bufbuild/buf/bin/buf')
  return executeForBytes([process.execPath, program, ...words], { cwd: directory })
}

export function pythonPath(): string {
  return install(
    'serde-python',
    'confluent_kafka',
    ...PIP_INSTALL,
    'confluent-kafka[avro,json,protobuf,schemaregistry]==2.17.0',
  )
}

export function pythonFormatsPath(): string {
  const packages = ['avro==1.12.2', 'grpcio-tools']
  return install('serde-formats', 'avro', ...PIP_INSTALL, ...packages)
}

export function openTelemetryProtos(): string {
  const artifact = '-Dartifact=io.opentelemetry.proto:opentelemetry-proto:1.9.0-alpha'
  const words = [
    '-q',
    '-B',
    'dependency:unpack',
    artifact,
    '-DoutputDirectory=.',
    '-Dmdep.unpack.includes=**/*.proto',
  ]
  return install('serde-opentelemetry', 'opentelemetry', 'mvn', ...words)
}

export function googleProtos(): string {
  const marker = 'node_modules/google-proto-files'
  const words = ['install', '--prefix', '.', '--ignore-scripts', '--no-audit', 'google-proto-files@6.0.1']
  return join(install('serde-google', marker, 'npm', ...words), marker)
}

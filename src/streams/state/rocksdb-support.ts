/** Which versions of Node.js the RocksDB binding runs on. */

export const ROCKSDB_NODE_VERSIONS = 'Node.js 22.18 or 24 and later'

export function supportsRocksDb(): boolean {
  const [major = 0, minor = 0] = process.versions.node.split('.').map(Number)
  return major >= 24 || (major === 22 && minor >= 18)
}

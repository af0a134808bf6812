import KVEtcdMessages
import KVJSON
import KVRedisCommands

/// A stored key as its clients know it: with its Redis database, or as a namespace of etcd's API,
/// whose keys are all stored under one name.
func shown(stored key: [UInt8]) -> String {
  NamespaceName(key: key).map { "(the namespace \($0))" } ?? shown(DatabaseNames.split(key))
}

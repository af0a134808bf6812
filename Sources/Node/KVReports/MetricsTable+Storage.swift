import KVAdmin
import KVMetrics
import KVWire

extension MetricsTable {
  static let storage = [
    NodeMetric(
      "shardkv_journal_sync_duration_seconds", .histogram,
      "Time to write and sync a batch of the journal.", labels: []
    ) { [Sample($0.measures.syncs)] },
    NodeMetric("shardkv_journal_size_bytes", .gauge, "The size of the journal's files on disk.") {
      Double($0.status.journalBytes)
    },
    NodeMetric("shardkv_snapshots_size_bytes", .gauge, "The size of the snapshots on disk.") {
      Double($0.status.snapshotBytes)
    },
    NodeMetric(
      "shardkv_snapshots_total", .counter,
      "Snapshots that were written, received from a leader, or abandoned because the disk was "
        + "full.",
      labels: ["result"]
    ) { reading in
      reading.status.samples([
        ("snapshotsMade", "written"), ("snapshotsReceived", "received"),
        ("snapshotsWithoutRoom", "no_room"),
      ])
    },
    NodeMetric(
      "shardkv_scrubs_total", .counter,
      "How often all files were read back and checked."
    ) {
      $0.status.counter("scrubs")
    },
    NodeMetric(
      "shardkv_damaged_files_total", .counter,
      "Files that were found damaged when they were read back."
    ) {
      $0.status.counter("damagedFiles")
    },
    NodeMetric(
      "shardkv_disk_free_bytes", .gauge,
      "Free space on the file system of the data folder. With `start`, the replica's part of it."
    ) {
      $0.status.disk.map { Double($0.free) }
    },
    NodeMetric(
      "shardkv_disk_size_bytes", .gauge,
      "The size of the file system of the data folder. With `start`, the replica's part of it."
    ) {
      $0.status.disk.map { Double($0.total) }
    },
    NodeMetric(
      "shardkv_disk_reserve_bytes", .gauge,
      "If less than this is free on the disk, the node refuses writes that may make the data grow."
    ) {
      Double($0.diskReserve)
    },
    NodeMetric(
      "shardkv_data_folder_lost", .gauge,
      "1 if the data folder was deleted or replaced while the node runs."
    ) {
      $0.status.disk.map { $0.isFolderLost ? 1 : 0 }
    },
    NodeMetric(
      "shardkv_memory_used_bytes", .gauge,
      "Memory that the process uses, without shared files."
    ) {
      $0.status.memory.map { Double($0.used) }
    },
    NodeMetric("shardkv_memory_limit_bytes", .gauge, "The most memory that the process may use.") {
      $0.status.memory.map { Double($0.limit) }
    },
    NodeMetric(
      "shardkv_memory_use_bytes", .gauge,
      "What the memory is used for: data, log, requests, answers, temporary, other, or free.",
      labels: ["use"]
    ) { reading in
      reading.status.memory?.uses?.named.map { Sample(Double($0.bytes), $0.name) } ?? []
    },
    NodeMetric(
      "shardkv_memory_available_bytes", .gauge,
      "How much the data can still grow before writes are refused or keys are evicted."
    ) {
      $0.status.memory.map { Double($0.available) }
    },
    NodeMetric(
      "shardkv_growth_refused", .gauge,
      "1 while there is too little disk or memory for writes that may make the data grow.",
      labels: ["resource"]
    ) { reading in
      let rooms = [("disk", reading.status.disk?.room), ("memory", reading.status.memory?.room)]
      return rooms.compactMap { name, room in room.map { Sample($0 == .enough ? 0 : 1, name) } }
    },
  ]
}

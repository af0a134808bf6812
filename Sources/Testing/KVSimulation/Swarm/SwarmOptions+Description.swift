import KVShardMap

extension SwarmOptions: CustomStringConvertible {
  /// All options on one line.
  package var description: String {
    func every(_ name: String, _ pause: Int) -> String {
      pause == 0 ? "" : " \(name)=\(pause)ms"
    }
    let network = conditions
    return """
      controllers=\(controllers) groups=\(groups) shards=\(shardCount) clients=\(clients) \
      keys=\(keys) append=\(appendBytesMax)B snapshot=\(snapshotBytes)B segment=\(segmentBytes)B \
      latency=\(network.latency)ns loss=\(network.loss) duplication=\(network.duplication) \
      holding=\(network.holding) breaking=\(network.breaking) corruption=\(network.corruption) \
      splitting=\(network.splitting) cut=\(network.cutStyle)\(every("crash", crashPause))\
      \(every("massCrash", massCrashPause)) strike=\(strikeChance)\
      \(every("partition", partitionPause)) oneWay=\(oneWayShare)\
      \(every("stop", stopPause))\(every("clockStep", clockStepPause))\
      \(every("clockLeap", clockLeapPause)) \
      drift=\(driftPPM)ppm\(every("syncStall", syncStallPause))\
      \(every("syncFailure", syncFailurePause))\(every("fullDisk", fullDiskPause))\
      \(every("backgroundStall", backgroundStallPause))\(every("damage", damagePause))\
      \(every("graph", graphPause))\(every("flap", flapPause))\
      \(every("control", controlPause)) core=\(healsCore) \
      lease=\(leaseReads ? "\(clockDriftPercentMax)%" : "no") anywhere=\(anywhereClients) \
      impatient=\(impatientClients)x\(impatience)ms splitMail=\(splitsMail)\
      \(every("misdirect", misdirectPause))\(members) \
      section=\(sectionBytes)B \
      piece=\(pieceBytes)B retained=\(retainedEntries) needed=\(storedLog.neededBytesMax)B \
      absence=\(storedLog.absenceTicksMax) factor=\(storedLog.snapshotFactor) \
      memory=\(memoryPause) sessions=\(sessionsMax) \
      idle=\(sessionIdleMilliseconds)ms oneShard=\(movesOneShard) losesGroup=\(losesGroup) \
      slowFollower=\(slowsFollower) \
      candidateStrike=\(candidateStrikeChance) patient=\(patientClients) \
      slowLeaders=\(slowsLeaders) doubles=\(doublesBlunders)\(every("rival", rivalPause)) \
      sync=\(syncsInThread ? "thread" : "loop") background=\(background)ns \
      backgroundCuts=\(backgroundCutShare) twoSnapshots=\(keepsTwoSnapshots) \
      sectionsWaiting=\(receivedSectionsMax)\(every("scrub", scrubPause))\
      \(every("copy", copyPause)) putsBackCopies=\(putsBackCopies)\
      \(every("upgrade", upgradePause)) transactions=\(transactionShare) parts=\(partBytes)B \
      transactors=\(transactors)x\(transactionPause)ms transactionKeys=\(transactionKeys) \
      repetition=\(network.repetition)\(every("transactionStrike", transactionStrikePause)) \
      freezes=\(freezesCoordinators) redis=\(servesRedis)
      """
  }

  private var members: String {
    guard changesMembers else { return "" }
    return " operators=\(operators) member=\(memberPause)ms interruption=\(interruption) "
      + "memberStrike=\(memberStrikeChance) lag=\(promotionLagMax) drain=\(drainPause)ms "
      + "wipe=\(wipePause)ms replacesItself=\(replacesItself)"
  }
}

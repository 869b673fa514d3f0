"""The archive of logs: one writer (:mod:`.archiver`) and one reader (:mod:`.reader`)."""

package version

// archived is the commit and its time in a source archive. `git archive` fills them in.
const archived = "$Format:%H,%cI$"

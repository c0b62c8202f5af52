#!/bin/bash
# Compiles Strimzi's operator, and collects the files that its Kafka image has beyond Kafka and Java.
#
#   build.sh SOURCE JDK KAFKA_JARS KAFKA_VERSION WORK
#
# SOURCE is a checkout of strimzi-kafka-operator, and JDK the home of a JDK 21. WORK gets the folders classes and libs
# for the operator, and the folder image. A second run does nothing.
#
# Never run the scripts of that image outside a pod: one of them empties /tmp.
set -euo pipefail
source=$1 jdk=$2 kafka=$3 kafka_version=$4 work=$5
modules=(cluster-operator operator-common certificate-issuer config-model)

compile() {
  "$jdk/bin/javac" -J-Xmx900m -J-XX:TieredStopAtLevel=1 -nowarn -proc:none "$@"
}

download() {
  mvn -q -B dependency:copy -Dartifact="$1" -DoutputDirectory="$2"
}

# write_pom writes one POM with all that the modules need from Maven. Strimzi's own build would take much longer.
write_pom() {
  python3 - "$source" "${modules[@]}" <<'END'
import os, sys, xml.etree.ElementTree as xml
source, modules = sys.argv[1], sys.argv[2:]
space = 'http://maven.apache.org/POM/4.0.0'
xml.register_namespace('', space)
tag = lambda name: '{%s}%s' % (space, name)

wanted = {}
for module in modules:
    for dependency in xml.parse(f'{source}/{module}/pom.xml').getroot().find(tag('dependencies')):
        group, artifact, scope = (dependency.findtext(tag(name)) for name in ('groupId', 'artifactId', 'scope'))
        is_compiled_here = group == 'io.strimzi' and artifact not in ('api', 'crd-annotations')
        if scope == 'test' or is_compiled_here:
            continue
        for element in dependency.findall(tag('scope')):
            dependency.remove(element)
        wanted.setdefault((group, artifact, dependency.findtext(tag('classifier'))), dependency)

pom = xml.parse(f'{source}/pom.xml')
for name in 'modules build profiles dependencies repositories pluginRepositories'.split():
    for element in pom.getroot().findall(tag(name)):
        pom.getroot().remove(element)
xml.SubElement(pom.getroot(), tag('dependencies')).extend(wanted.values())
os.makedirs('pom', exist_ok=True)
pom.write('pom/pom.xml')
END
}

build_operator() {
  local module
  write_pom
  (cd pom && mvn -q -B dependency:copy-dependencies -DoutputDirectory=../libs)

  mkdir classes
  for module in "${modules[@]}"; do
    find "$source/$module/src/main/java" -name '*.java' >>files
    [ ! -d "$source/$module/src/main/resources" ] || cp -rL "$source/$module/src/main/resources/." classes
  done
  compile -cp 'libs/*' -d classes @files
  cp "$source/kafka-versions.yaml" classes
  echo "version=$(cat "$source/release.version")" >classes/.properties

  # The operator needs a description of each config of Kafka.
  compile -cp "$kafka/*:classes" -d generator "$source"/config-model-generator/src/main/java/io/strimzi/build/kafka/metadata/*.java
  "$jdk/bin/java" -cp "$kafka/*:classes:generator" io.strimzi.build.kafka.metadata.KafkaConfigModelGenerator \
    "classes/kafka-$kafka_version-config-model.json"
}

# collect_jars adds Strimzi's agent, its provider for Secrets and Prometheus' exporter to the image.
collect_jars() {
  local jars=image/opt/kafka/libs
  mkdir -p $jars
  cp libs/{kubernetes-*,zjsonpatch*,snakeyaml-engine*,jackson-datatype-jsr310*} $jars
  rm -f $jars/kubernetes-httpclient-vertx*
  download io.strimzi:kafka-kubernetes-config-provider:1.2.2 $jars
  download io.prometheus.jmx:jmx_prometheus_javaagent:1.0.1 image/opt/prometheus-jmx-exporter

  compile --release 17 -cp "$kafka/*:$jars/*" -d agent "$source"/kafka-agent/src/main/java/io/strimzi/kafka/agent/*.java
  echo 'Premain-Class: io.strimzi.kafka.agent.KafkaAgent' >manifest
  "$jdk/bin/jar" cfm $jars/kafka-agent.jar manifest -C agent .
}

# collect_scripts adds Strimzi's scripts, and the programs for which they need more than busybox has. Maven has none of
# Kafka's scripts, so two stand-ins call Java as those do.
collect_scripts() {
  local program library script
  mkdir -p image/opt/kafka/bin image/usr/bin
  cp "$source"/docker-images/kafka-based/kafka/scripts/* image/opt/kafka

  for program in /usr/bin/{grep,curl,env}; do
    cp "$program" image/usr/bin
    for library in $(ldd "$program" | grep -oE '\s/lib\S+'); do
      cp --parents -L "$library" image
    done
  done

  for script in storage:kafka.tools.StorageTool server-start:kafka.Kafka; do
    cat >"image/opt/kafka/bin/kafka-${script%:*}.sh" <<END
#!/bin/bash
exec "\$JAVA_HOME/bin/java" -Xmx256m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC \$KAFKA_LOG4J_OPTS \\
  -cp '/opt/kafka/libs/*' \$KAFKA_OPTS ${script#*:} "\$@"
END
  done
  chmod +x image/opt/kafka/bin/*
}

[ ! -f "$work/complete" ] || exit 0
rm -rf "$work"
mkdir -p "$work"
cd "$work"
build_operator
collect_jars
collect_scripts
touch complete

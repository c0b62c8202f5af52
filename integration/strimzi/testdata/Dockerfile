# A stand-in for Strimzi's Kafka image. Its context is the folder image of build.sh.
FROM apache/kafka AS kafka
FROM busybox AS busybox

FROM scratch
COPY --from=kafka /bin /bin
COPY --from=kafka /lib /lib
COPY --from=kafka /lib64 /lib64
COPY --from=kafka /opt/java /opt/java
COPY --from=kafka /opt/kafka/libs /opt/kafka/libs
COPY --from=busybox /bin/tini /usr/bin/tini
COPY . /
ENV PATH=/usr/bin:/bin:/opt/java/bin JAVA_HOME=/opt/java LD_LIBRARY_PATH=/opt/java/lib \
    KAFKA_HOME=/opt/kafka JMX_EXPORTER_HOME=/opt/prometheus-jmx-exporter
WORKDIR /opt/kafka
USER 1001
